package otelcol

// keepServiceGraphDefaults sets the documented attributes that name peers and databases. The longer
// lists of the Collector would rename nodes of existing graphs.
func keepServiceGraphDefaults(m values) {
	if m["virtual_node_peer_attributes"] == nil {
		m["virtual_node_peer_attributes"] = []string{"peer.service", "db.name", "db.system"}
	}

	names, isList := m["database_name_attributes"].([]string)
	isEmpty := isList && len(names) == 0
	if m["database_name_attributes"] == nil || isEmpty {
		m["database_name_attributes"] = []string{"db.name"}
	}
}
