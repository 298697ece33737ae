# The default queries of prometheus.exporter.mssql. query_config replaces them.
collector_name: mssql_standard
metrics:
  - metric_name: mssql_local_time_seconds
    type: gauge
    help: The server's clock, in seconds since 1970.
    values: [seconds]
    query: SELECT DATEDIFF(second, '19700101', GETUTCDATE()) AS seconds
  - metric_name: mssql_connections
    type: gauge
    help: Connections by database.
    key_labels: [db]
    values: [connections]
    query: SELECT DB_NAME(dbid) AS db, COUNT(*) AS connections FROM sys.sysprocesses GROUP BY DB_NAME(dbid)

  - metric_name: mssql_deadlocks_total
    type: counter
    help: Lock requests that ended in a deadlock.
    values: [deadlocks]
    query_ref: counters
  - metric_name: mssql_user_errors_total
    type: counter
    help: Errors of users.
    values: [user_errors]
    query_ref: counters
  - metric_name: mssql_kill_connection_errors_total
    type: counter
    help: Errors for which the server ended a connection.
    values: [kill_errors]
    query_ref: counters
  - metric_name: mssql_page_life_expectancy_seconds
    type: gauge
    help: How long a page stays in the buffer pool without being used.
    values: [page_life]
    query_ref: counters
  - metric_name: mssql_batch_requests_total
    type: counter
    help: Batches of commands received.
    values: [batches]
    query_ref: counters
  - metric_name: mssql_buffer_cache_hit_ratio
    type: gauge
    help: Pages that were found in the buffer pool, in percent.
    values: [hit_ratio]
    query_ref: counters
  - metric_name: mssql_checkpoint_pages_sec
    type: gauge
    help: Pages written by checkpoints.
    values: [checkpoint_pages]
    query_ref: counters
  - metric_name: mssql_log_growths_total
    type: counter
    help: How often the transaction log grew, by database.
    key_labels: [db]
    values: [growths]
    query: |
      SELECT RTRIM(instance_name) AS db, cntr_value AS growths
      FROM sys.dm_os_performance_counters
      WHERE counter_name = 'Log Growths' AND instance_name <> '_Total'

  - metric_name: mssql_io_stall_seconds_total
    type: counter
    help: How long requests waited for files, by database and operation.
    key_labels: [db]
    value_label: operation
    values: [read, write]
    query: |
      SELECT DB_NAME(database_id) AS db, SUM(io_stall_read_ms) / 1000.0 AS [read], SUM(io_stall_write_ms) / 1000.0 AS [write]
      FROM sys.dm_io_virtual_file_stats(NULL, NULL)
      GROUP BY database_id

  - metric_name: mssql_resident_memory_bytes
    type: gauge
    help: Physical memory in use by the server.
    values: [resident]
    query_ref: process_memory
  - metric_name: mssql_virtual_memory_bytes
    type: gauge
    help: Virtual memory committed by the server.
    values: [virtual]
    query_ref: process_memory
  - metric_name: mssql_available_commit_memory_bytes
    type: gauge
    help: Memory that the server can still commit.
    values: [available]
    query_ref: process_memory
  - metric_name: mssql_memory_utilization_percentage
    type: gauge
    help: Committed memory that is resident, in percent.
    values: [utilization]
    query_ref: process_memory
  - metric_name: mssql_page_fault_count_total
    type: counter
    help: Page faults of the server.
    values: [faults]
    query_ref: process_memory

  - metric_name: mssql_server_total_memory_bytes
    type: gauge
    help: Memory committed by the memory manager.
    values: [committed]
    query_ref: manager_memory
  - metric_name: mssql_server_target_memory_bytes
    type: gauge
    help: Memory that the memory manager wants to commit.
    values: [target]
    query_ref: manager_memory

  - metric_name: mssql_os_memory
    type: gauge
    help: Physical memory of the machine, in bytes.
    value_label: state
    values: [used, available]
    query: |
      SELECT (total_physical_memory_kb - available_physical_memory_kb) * 1024 AS used, available_physical_memory_kb * 1024 AS available
      FROM sys.dm_os_sys_memory
  - metric_name: mssql_os_page_file
    type: gauge
    help: Page file of the machine, in bytes.
    value_label: state
    values: [used, available]
    query: |
      SELECT (total_page_file_kb - available_page_file_kb) * 1024 AS used, available_page_file_kb * 1024 AS available
      FROM sys.dm_os_sys_memory

queries:
  - query_name: counters
    query: |
      SELECT
        MAX(CASE WHEN counter_name = 'Number of Deadlocks/sec' AND instance_name = '_Total' THEN cntr_value END) AS deadlocks,
        MAX(CASE WHEN counter_name = 'Errors/sec' AND instance_name = 'User Errors' THEN cntr_value END) AS user_errors,
        MAX(CASE WHEN counter_name = 'Errors/sec' AND instance_name = 'Kill Connection Errors' THEN cntr_value END) AS kill_errors,
        MAX(CASE WHEN counter_name = 'Page life expectancy' AND object_name LIKE '%Buffer Manager%' THEN cntr_value END) AS page_life,
        MAX(CASE WHEN counter_name = 'Batch Requests/sec' THEN cntr_value END) AS batches,
        100.0 * MAX(CASE WHEN counter_name = 'Buffer cache hit ratio' AND object_name LIKE '%Buffer Manager%' THEN cntr_value END)
          / NULLIF(MAX(CASE WHEN counter_name = 'Buffer cache hit ratio base' AND object_name LIKE '%Buffer Manager%' THEN cntr_value END), 0) AS hit_ratio,
        MAX(CASE WHEN counter_name = 'Checkpoint pages/sec' THEN cntr_value END) AS checkpoint_pages
      FROM sys.dm_os_performance_counters
  - query_name: process_memory
    query: |
      SELECT
        physical_memory_in_use_kb * 1024 AS resident,
        virtual_address_space_committed_kb * 1024 AS virtual,
        available_commit_limit_kb * 1024 AS available,
        memory_utilization_percentage AS utilization,
        page_fault_count AS faults
      FROM sys.dm_os_process_memory
  - query_name: manager_memory
    query: SELECT committed_kb * 1024 AS committed, committed_target_kb * 1024 AS target FROM sys.dm_os_sys_info
