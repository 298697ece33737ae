{{- define "divvy.config.hosts" -}}
{{- if .Parts.hosts }}
{{- $network := list "arp" "ipvs" "netdev" "netstat" "nfs" "nfsd" "sockstat" "udp_queues" }}
{{- $disabled := append $network "conntrack" }}
{{- if .Values.preset }}
{{- $disabled = $network }}
{{- $network = append $network "lnstat" }}
{{- end }}
{{- $podDevices := "^(veth|cali|lxc|eni|azv|gke).*$" }}
{{- if not .Values.metrics.hosts.mountRoot }}
{{- $disabled = concat $disabled (list "btrfs" "filesystem" "os") }}
{{- end }}
// The disabled network collectors would describe the pod, not the host.
prometheus.exporter.unix "host" {
	procfs_path        = "/host/proc"
	sysfs_path         = "/host/sys"
	disable_collectors = {{ include "divvy.config.list" $disabled }}
	{{- if .Values.metrics.hosts.mountRoot }}
	rootfs_path        = "/host/root"
	udev_data_path     = "/host/root/run/udev/data"

	filesystem {
		mount_points_exclude = "^/(dev|proc|sys|run/(credentials|containerd|k3s/containerd)/.+|var/lib/(docker|containerd|containers|kubelet)/.+)($|/)"
	}
	{{- end }}

	netclass {
		ignored_devices = {{ quote $podDevices }}
	}
}

// Process 1 is in the host's network, so its directory has the host's figures.
prometheus.exporter.unix "host_network" {
	procfs_path    = "/host/proc/1"
	sysfs_path     = "/host/sys"
	set_collectors = {{ include "divvy.config.list" $network }}

	arp {
		device_exclude = {{ quote $podDevices }}
	}

	netdev {
		device_exclude = {{ quote $podDevices }}
	}
}
{{- range list "host" "host_network" }}

discovery.relabel "{{ . }}" {
	targets = prometheus.exporter.unix.{{ . }}.targets

	rule {
		target_label = "job"
		replacement  = {{ include "divvy.jobName" (list $ "hosts") }}
	}

	rule {
		target_label = "instance"
		replacement  = sys.env("K8S_NODE_NAME")
	}

	rule {
		target_label = "node"
		replacement  = sys.env("K8S_NODE_NAME")
	}
}

prometheus.scrape "{{ . }}" {
	targets    = discovery.relabel.{{ . }}.output
	forward_to = [prometheus.relabel.{{ . }}.receiver]

	{{ include "divvy.config.schedule" $ }}
}
{{- end }}

prometheus.relabel "host" {
	forward_to = [{{ include "divvy.systemReceiver" $ }}]

	rule {
		// The kernel reports the name of the pod.
		source_labels = ["__name__"]
		regex         = "node_uname_info"
		target_label  = "nodename"
		replacement   = sys.env("K8S_NODE_NAME")
	}
	{{- if .Values.preset }}

	rule {
		// Only the limit of conntrack is that of the host.
		source_labels = ["__name__"]
		regex         = "node_nf_conntrack_(entries|stat_.+)"
		action        = "drop"
	}
	{{- end }}
}

// Both targets have the same labels, so only the first may write series such as up.
prometheus.relabel "host_network" {
	forward_to = [{{ include "divvy.systemReceiver" $ }}]
	{{- if .Values.preset }}

	rule {
		// The collector conntrack can only count the pod's connections. lnstat has the host's
		// total, and repeats it for each CPU.
		source_labels = ["__name__", "subsystem", "cpu"]
		regex         = "node_lnstat_entries_total;nf_conntrack;0"
		target_label  = "__name__"
		replacement   = "node_nf_conntrack_entries"
	}

	rule {
		regex  = "subsystem|cpu"
		action = "labeldrop"
	}
	{{- end }}

	rule {
		source_labels = ["__name__"]
		regex         = "node_(arp|ipvs|network|netstat|nf_conntrack|nfsd?|sockstat|udp|scrape_collector)_.+"
		action        = "keep"
	}
}
{{- end }}
{{- end -}}
