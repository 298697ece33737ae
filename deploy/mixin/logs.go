package mixin

// logsDashboard follows log lines from the file or sender to the receiver.
func logsDashboard() Dashboard {
	return Dashboard{
		UID: "divvy-logs", Title: "divvy / Logs",
		Description: "The path of log lines from the file or the sender to the receiver.",
		Rows: []Row{{"At a glance", []Panel{
			newPanel(Good, "Lines sent per second", "", `sum(rate(loki_write_sent_entries_total{SEL}[$__rate_interval]))`, "", "Lines that receivers have accepted from all nodes."),
			newPanel(Bad, "Files behind", "", `sum(loki_source_file_behind_seconds{SEL} > bool 60)`, "", "Files with data that has been unread for more than a minute. The Logs page names them."),
			newPanel(Bad, "Receivers behind", "", `sum(divvy_loki_write_backlog_seconds{SEL} > bool 60)`, "", "Endpoints whose oldest line is older than a minute. Lines wait on disk."),
			newPanel(Bad, "Lines lost, 15 min", "", `sum(increase(loki_write_dropped_entries_total{SEL}[15m]))`, "", "Rejected by a receiver, or beyond the size of the queue."),
			newPanel(Bad, "Never read, 15 min", "bytes", `sum(increase(loki_source_file_given_up_bytes_total{SEL}[15m]))`, "", "Unread bytes of deleted files that were closed because they held too much disk space."),
		}}, {"Reading", []Panel{
			{Kind: Stack, Title: "Lines read", Unit: "ops", Description: "By source type.", Queries: []Query{
				{`sum by (instance) (rate(loki_source_file_read_lines_total{SEL}[$__rate_interval]))`, "{{instance}} files"},
				{`sum by (instance) (rate(loki_source_docker_target_entries_total{SEL}[$__rate_interval]))`, "{{instance}} containers"},
				{`sum by (instance) (rate(loki_source_journal_target_lines_total{SEL}[$__rate_interval]))`, "{{instance}} journal"},
				{`sum by (instance) (rate(loki_source_syslog_entries_total{SEL}[$__rate_interval]))`, "{{instance}} syslog"},
				{`sum by (instance) (rate(loki_source_api_entries_written{SEL}[$__rate_interval]))`, "{{instance}} pushed"},
			}},
			newPanel(Stack, "Bytes read from files", "Bps", `sum by (instance, component_id) (rate(loki_source_file_read_bytes_total{SEL}[$__rate_interval]))`, "{{instance}} {{component_id}}", "Positions in the latest files; a rotated file begins anew."),
			{Kind: Lines, Title: "Files", Description: "Open files, and files with data that has been unread for more than 10 seconds.", Queries: []Query{
				{`sum by (instance) (loki_source_file_files_active_total{SEL})`, "{{instance}} open"},
				{`sum by (instance) (loki_source_file_behind_seconds{SEL} > bool 10)`, "{{instance}} behind"},
			}},
			newPanel(Lines, "Files furthest behind", "s", `topk(10, loki_source_file_behind_seconds{SEL})`, "{{instance}} {{path}}", "Age of the oldest unread data."),
			newPanel(Lines, "Most to read", "bytes", `topk(10, loki_source_file_behind_bytes{SEL})`, "{{instance}} {{path}}", "Bytes that are not read yet."),
			newPanel(Lines, "Disk kept by deleted files", "bytes", `sum by (instance) (loki_source_file_deleted_bytes{SEL})`, "{{instance}}", "They are read to their end first."),
		}}, {"Not forwarded", []Panel{
			{Kind: Lines, Title: "Dropped as configured", Unit: "ops", Description: "By stages, and by relabeling rules.", Queries: []Query{
				{`sum by (component_id, reason) (rate(loki_process_dropped_lines_total{SEL}[$__rate_interval]))`, "{{component_id}} {{reason}}"},
				{`sum by (component_id) (rate(loki_relabel_entries_dropped{SEL}[$__rate_interval]))`, "{{component_id}}"},
				{`sum by (component_id) (rate(loki_source_syslog_entries_dropped_total{SEL}[$__rate_interval]))`, "{{component_id}}"},
				{`sum by (component_id, reason) (rate(loki_source_api_entries_dropped_total{SEL, reason="rules"}[$__rate_interval]))`, "{{component_id}} {{reason}}"},
			}},
			{Kind: Lines, Title: "Damaged, rejected or too fast", Unit: "ops", Description: "All should be 0.", Queries: []Query{
				{`sum by (component_id, reason) (rate(loki_source_api_entries_dropped_total{SEL, reason!="rules"}[$__rate_interval]))`, "{{component_id}} {{reason}}"},
				{`sum by (component_id, error) (rate(loki_source_journal_target_parsing_errors_total{SEL}[$__rate_interval]))`, "{{component_id}} {{error}}"},
				{`sum by (component_id) (rate(loki_source_docker_target_parsing_errors_total{SEL}[$__rate_interval]))`, "{{component_id}} damaged"},
				{`sum by (component_id) (rate(loki_source_syslog_parsing_errors_total{SEL}[$__rate_interval]))`, "{{component_id}} not parsed, forwarded unchanged"},
				{`sum by (component_id) (rate(loki_source_syslog_udp_dropped_datagrams_total{SEL}[$__rate_interval]))`, "{{component_id}} lost in the kernel"},
			}},
			newPanel(Lines, "Lines lost on the way to receivers", "ops", `sum by (instance, host, reason) (rate(loki_write_dropped_entries_total{SEL}[$__rate_interval]))`, "{{instance}} {{host}} {{reason}}", "All should be 0. The Delivery page has the reason in words."),
		}}, {"Delivery", []Panel{
			newPanel(Lines, "Lines sent", "ops", `sum by (instance, host) (rate(loki_write_sent_entries_total{SEL}[$__rate_interval]))`, "{{instance}} {{host}}", "Lines that the receiver has accepted."),
			newPanel(Lines, "Bytes sent", "Bps", `sum by (instance, host) (rate(loki_write_sent_bytes_total{SEL}[$__rate_interval]))`, "{{instance}} {{host}}", "Compressed."),
			{Kind: Lines, Title: "From arrival to delivery", Unit: "s", Description: "From when lines were read until the receiver had them.", Queries: []Query{
				{`histogram_quantile(0.5, sum by (instance, host, le) (rate(loki_write_entry_propagation_latency_seconds_bucket{SEL}[$__rate_interval])))`, "{{instance}} {{host}} 50 %"},
				{`histogram_quantile(0.99, sum by (instance, host, le) (rate(loki_write_entry_propagation_latency_seconds_bucket{SEL}[$__rate_interval])))`, "{{instance}} {{host}} 99 %"},
			}},
			newPanel(Lines, "Behind by", "s", `max by (instance, endpoint) (divvy_loki_write_backlog_seconds{SEL})`, "{{instance}} {{endpoint}}", "Age of the oldest line that the receiver has not accepted."),
			newPanel(Lines, "Queued lines", "", `sum by (instance, endpoint) (divvy_loki_write_backlog_lines{SEL})`, "{{instance}} {{endpoint}}", "In the queue on disk."),
			{Kind: Lines, Title: "Queue size", Unit: "bytes", Description: "Undelivered bytes, and the disk usage of the queue.", Queries: []Query{
				{`sum by (instance, endpoint) (divvy_loki_write_backlog_bytes{SEL})`, "{{instance}} {{endpoint}} undelivered"},
				{`sum by (instance, endpoint) (divvy_loki_write_log_disk_bytes{SEL})`, "{{instance}} {{endpoint}} on disk"},
			}},
			{Kind: Lines, Title: "Request duration", Unit: "s", Description: "Time until the response.", Queries: []Query{
				{`histogram_quantile(0.5, sum by (instance, host, le) (rate(loki_write_request_duration_seconds_bucket{SEL}[$__rate_interval])))`, "{{instance}} {{host}} 50 %"},
				{`histogram_quantile(0.99, sum by (instance, host, le) (rate(loki_write_request_duration_seconds_bucket{SEL}[$__rate_interval])))`, "{{instance}} {{host}} 99 %"},
			}},
			newPanel(Stack, "Responses", "ops", `sum by (host, status_code) (rate(loki_write_request_duration_seconds_count{SEL}[$__rate_interval]))`, "{{host}} {{status_code}}", "By status. -1: no response."),
			newPanel(Lines, "Requests that failed", "ops", `sum by (instance, host) (rate(loki_write_batch_retries_total{SEL}[$__rate_interval]))`, "{{instance}} {{host}}", "They are retried."),
		}}},
	}
}
