{{- define "divvy.config.hosts" -}}
{{- if .Parts.hosts }}
{{- $network := list "arp" "ipvs" "netdev" "netstat" "nfs" "nfsd" "sockstat" "udp_queues" }}
{{- $disabled := append $network "conntrack" }}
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
		replacement  = "node-exporter"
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
	forward_to = [{{ include "divvy.metricsReceiver" $ }}]

	rule {
		// The kernel reports the name of the pod.
		source_labels = ["__name__"]
		regex         = "node_uname_info"
		target_label  = "nodename"
		replacement   = sys.env("K8S_NODE_NAME")
	}
}

// Both targets have the same labels, so only the first may write series such as up.
prometheus.relabel "host_network" {
	forward_to = [{{ include "divvy.metricsReceiver" $ }}]

	rule {
		source_labels = ["__name__"]
		regex         = "node_(arp|ipvs|network|netstat|nfsd?|sockstat|udp|scrape_collector)_.+"
		action        = "keep"
	}
}
{{- end }}
{{- end -}}
