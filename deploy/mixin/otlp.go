package mixin

// otlpAndProfiles returns the dashboard of OpenTelemetry data and profiles.
func otlpAndProfiles() Dashboard {
	const byComponent = "{{instance}} {{component_id}}"
	rate := func(metric, by string) string {
		return "sum by (instance, " + by + ") (rate(" + metric + "{SEL}[$__rate_interval]))"
	}
	bySignal := func(title, prefix, description string) Panel {
		p := Panel{Kind: Lines, Title: title, Unit: "ops", Description: description}
		for _, items := range []string{"spans", "log_records", "metric_points"} {
			p.Queries = append(p.Queries, Query{rate(prefix+items+"_total", "component_id"), byComponent + " " + items})
		}
		return p
	}
	return Dashboard{
		UID: "divvy-otlp-profiles", Title: "divvy / OTLP and profiles",
		Description: "OpenTelemetry data and profiles, from their receivers to their queues and servers.",
		Rows: []Row{{"At a glance", []Panel{
			newPanel(Bad, "OTLP exporters behind", "", `sum(divvy_otel_backlog_seconds{SEL} > bool 60)`, "", "Exporters whose oldest request is older than a minute."),
			newPanel(Bad, "OTLP items lost, 15 min", "", `sum(increase(divvy_otel_rejected_items_total{SEL}[15m]) + increase(divvy_otel_log_dropped_items_total{SEL}[15m]))`, "", "Rejected by a receiver, or beyond the size of the queue."),
			newPanel(Bad, "Profile endpoints behind", "", `sum(divvy_pyroscope_write_backlog_seconds{SEL} > bool 60)`, "", "Endpoints whose oldest profile is older than a minute."),
			newPanel(Bad, "Profiles lost, 15 min", "", `sum(increase(pyroscope_write_dropped_profiles_total{SEL}[15m]))`, "", "Rejected by a server, or beyond the size of the queue."),
		}}, {"OTLP", []Panel{
			bySignal("Items received", "otelcol_receiver_accepted_", "Accepted from senders."),
			bySignal("Items sent", "otelcol_exporter_sent_", "Accepted by the receivers."),
			newPanel(Lines, "Failed items and requests", "ops", rate("divvy_component_failed_items_total", "component_id, unit"), byComponent+" {{unit}}", "In all components. The page of a component has its last error."),
			newPanel(Lines, "OTLP behind by", "s", `max by (instance, component_id) (divvy_otel_backlog_seconds{SEL})`, byComponent, "Age of the oldest undelivered request."),
			newPanel(Lines, "Queued requests", "", `sum by (instance, component_id) (otelcol_exporter_queue_size{SEL})`, byComponent, "Requests that wait on disk."),
			{Kind: Lines, Title: "OTLP items lost", Unit: "ops", Description: "Both should be 0.", Queries: []Query{
				{rate("divvy_otel_rejected_items_total", "component_id"), byComponent + " rejected"},
				{rate("divvy_otel_log_dropped_items_total", "component_id"), byComponent + " queue full"},
			}},
		}}, {"Profiles", []Panel{
			{Kind: Lines, Title: "Profiles", Unit: "ops", Description: "Accepted by the server, or lost.", Queries: []Query{
				{rate("pyroscope_write_sent_profiles_total", "endpoint"), "{{instance}} {{endpoint}} sent"},
				{rate("pyroscope_write_dropped_profiles_total", "endpoint"), "{{instance}} {{endpoint}} lost"},
			}},
			newPanel(Lines, "Bytes of profiles", "Bps", rate("pyroscope_write_sent_bytes_total", "endpoint"), "{{instance}} {{endpoint}}", "As they were sent."),
			newPanel(Lines, "Profiles behind by", "s", `max by (instance, endpoint) (divvy_pyroscope_write_backlog_seconds{SEL})`, "{{instance}} {{endpoint}}", "Age of the oldest undelivered profile."),
		}}},
	}
}
