package exportercore

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/exporters/node"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// UnixArguments are the arguments of prometheus.exporter.unix. A "flag" tag names the corresponding
// flag of node_exporter.
type UnixArguments struct {
	IncludeExporterMetrics bool   `alloy:"include_exporter_metrics,attr,optional"`
	ProcFSPath             string `alloy:"procfs_path,attr,optional" flag:"path.procfs"`
	SysFSPath              string `alloy:"sysfs_path,attr,optional" flag:"path.sysfs"`
	RootFSPath             string `alloy:"rootfs_path,attr,optional" flag:"path.rootfs"`
	UdevDataPath           string `alloy:"udev_data_path,attr,optional" flag:"path.udev.data"`

	Collectors CollectorLists `alloy:",squash"`

	ARP struct {
		DeviceExclude string `alloy:"device_exclude,attr,optional" flag:"collector.arp.device-exclude"`
		DeviceInclude string `alloy:"device_include,attr,optional" flag:"collector.arp.device-include"`
		Netlink       bool   `alloy:"netlink,attr,optional" flag:"collector.arp.netlink"`
	} `alloy:"arp,block,optional" collector:"arp"`
	BCache struct {
		PriorityStats bool `alloy:"priority_stats,attr,optional" flag:"collector.bcache.priorityStats"`
	} `alloy:"bcache,block,optional" collector:"bcache"`
	CPU struct {
		Bugs  string `alloy:"bugs_include,attr,optional" flag:"collector.cpu.info.bugs-include"`
		Guest bool   `alloy:"guest,attr,optional" flag:"collector.cpu.guest"`
		Info  bool   `alloy:"info,attr,optional" flag:"collector.cpu.info"`
		Flags string `alloy:"flags_include,attr,optional" flag:"collector.cpu.info.flags-include"`
	} `alloy:"cpu,block,optional" collector:"cpu"`
	Disk struct {
		DeviceExclude string `alloy:"device_exclude,attr,optional" flag:"collector.diskstats.device-exclude"`
		DeviceInclude string `alloy:"device_include,attr,optional" flag:"collector.diskstats.device-include"`
	} `alloy:"disk,block,optional" collector:"diskstats"`
	EthTool struct {
		DeviceExclude  string `alloy:"device_exclude,attr,optional" flag:"collector.ethtool.device-exclude"`
		DeviceInclude  string `alloy:"device_include,attr,optional" flag:"collector.ethtool.device-include"`
		MetricsInclude string `alloy:"metrics_include,attr,optional" flag:"collector.ethtool.metrics-include"`
	} `alloy:"ethtool,block,optional" collector:"ethtool"`
	Filesystem struct {
		TypesExclude  string        `alloy:"fs_types_exclude,attr,optional" flag:"collector.filesystem.fs-types-exclude"`
		MountsExclude string        `alloy:"mount_points_exclude,attr,optional" flag:"collector.filesystem.mount-points-exclude"`
		MountTimeout  time.Duration `alloy:"mount_timeout,attr,optional" flag:"collector.filesystem.mount-timeout"`
	} `alloy:"filesystem,block,optional" collector:"filesystem"`
	HwMon struct {
		ChipExclude string `alloy:"chip_exclude,attr,optional" flag:"collector.hwmon.chip-exclude"`
		ChipInclude string `alloy:"chip_include,attr,optional" flag:"collector.hwmon.chip-include"`
	} `alloy:"hwmon,block,optional" collector:"hwmon"`
	IPVS struct {
		BackendLabels []string `alloy:"backend_labels,attr,optional" flag:"collector.ipvs.backend-labels,joined"`
	} `alloy:"ipvs,block,optional" collector:"ipvs"`
	NTP struct {
		IPTTL                int           `alloy:"ip_ttl,attr,optional" flag:"collector.ntp.ip-ttl"`
		LocalOffsetTolerance time.Duration `alloy:"local_offset_tolerance,attr,optional" flag:"collector.ntp.local-offset-tolerance"`
		MaxDistance          time.Duration `alloy:"max_distance,attr,optional" flag:"collector.ntp.max-distance"`
		ProtocolVersion      int           `alloy:"protocol_version,attr,optional" flag:"collector.ntp.protocol-version"`
		Server               string        `alloy:"server,attr,optional" flag:"collector.ntp.server"`
		ServerIsLocal        bool          `alloy:"server_is_local,attr,optional" flag:"collector.ntp.server-is-local"`
	} `alloy:"ntp,block,optional" collector:"ntp"`
	NetClass struct {
		IgnoreInvalidSpeed bool   `alloy:"ignore_invalid_speed_device,attr,optional" flag:"collector.netclass.ignore-invalid-speed"`
		IgnoredDevices     string `alloy:"ignored_devices,attr,optional" flag:"collector.netclass.ignored-devices"`
	} `alloy:"netclass,block,optional" collector:"netclass"`
	NetDev struct {
		AddressInfo   bool   `alloy:"address_info,attr,optional" flag:"collector.netdev.address-info"`
		DeviceExclude string `alloy:"device_exclude,attr,optional" flag:"collector.netdev.device-exclude"`
		DeviceInclude string `alloy:"device_include,attr,optional" flag:"collector.netdev.device-include"`
	} `alloy:"netdev,block,optional" collector:"netdev"`
	NetStat struct {
		Fields string `alloy:"fields,attr,optional" flag:"collector.netstat.fields"`
	} `alloy:"netstat,block,optional" collector:"netstat"`
	Perf struct {
		CPUs                     string   `alloy:"cpus,attr,optional" flag:"collector.perf.cpus"`
		Tracepoint               []string `alloy:"tracepoint,attr,optional" flag:"collector.perf.tracepoint"`
		DisableHardwareProfilers bool     `alloy:"disable_hardware_profilers,attr,optional" flag:"collector.perf.disable-hardware-profilers"`
		DisableSoftwareProfilers bool     `alloy:"disable_software_profilers,attr,optional" flag:"collector.perf.disable-software-profilers"`
		DisableCacheProfilers    bool     `alloy:"disable_cache_profilers,attr,optional" flag:"collector.perf.disable-cache-profilers"`
		HardwareProfilers        []string `alloy:"hardware_profilers,attr,optional" flag:"collector.perf.hardware-profilers"`
		SoftwareProfilers        []string `alloy:"software_profilers,attr,optional" flag:"collector.perf.software-profilers"`
		CacheProfilers           []string `alloy:"cache_profilers,attr,optional" flag:"collector.perf.cache-profilers"`
	} `alloy:"perf,block,optional" collector:"perf"`
	PowerSupply struct {
		IgnoredSupplies string `alloy:"ignored_supplies,attr,optional" flag:"collector.powersupply.ignored-supplies"`
	} `alloy:"powersupply,block,optional" collector:"powersupplyclass"`
	Runit struct {
		ServiceDir string `alloy:"service_dir,attr,optional" flag:"collector.runit.servicedir"`
	} `alloy:"runit,block,optional" collector:"runit"`
	Supervisord struct {
		URL string `alloy:"url,attr,optional" flag:"collector.supervisord.url"`
	} `alloy:"supervisord,block,optional" collector:"supervisord"`
	Sysctl struct {
		Include     []string `alloy:"include,attr,optional" flag:"collector.sysctl.include"`
		IncludeInfo []string `alloy:"include_info,attr,optional" flag:"collector.sysctl.include-info"`
	} `alloy:"sysctl,block,optional" collector:"sysctl"`
	Systemd struct {
		EnableRestarts bool   `alloy:"enable_restarts,attr,optional" flag:"collector.systemd.enable-restarts-metrics"`
		StartTime      bool   `alloy:"start_time,attr,optional" flag:"collector.systemd.enable-start-time-metrics"`
		TaskMetrics    bool   `alloy:"task_metrics,attr,optional" flag:"collector.systemd.enable-task-metrics"`
		UnitExclude    string `alloy:"unit_exclude,attr,optional" flag:"collector.systemd.unit-exclude"`
		UnitInclude    string `alloy:"unit_include,attr,optional" flag:"collector.systemd.unit-include"`
	} `alloy:"systemd,block,optional" collector:"systemd"`
	Tapestats struct {
		IgnoredDevices string `alloy:"ignored_devices,attr,optional" flag:"collector.tapestats.ignored-devices"`
	} `alloy:"tapestats,block,optional" collector:"tapestats"`
	Textfile struct {
		Directory string `alloy:"directory,attr,optional"`
	} `alloy:"textfile,block,optional" collector:"textfile"`
	VMStat struct {
		Fields string `alloy:"fields,attr,optional" flag:"collector.vmstat.fields"`
	} `alloy:"vmstat,block,optional" collector:"vmstat"`
}

// unixOnByDefault are the collectors that run unless set_collectors names others. Alloy's fork of
// node_exporter enables processes, although its documentation does not say so.
const unixOnByDefault = "arp bcache bonding btrfs conntrack cpu cpufreq diskstats dmi edac entropy fibrechannel" +
	" filefd filesystem hwmon infiniband ipvs loadavg mdadm meminfo netclass netdev netstat nfs nfsd nvme os" +
	" powersupplyclass pressure processes rapl schedstat selinux sockstat softnet stat tapestats textfile thermal_zone" +
	" time timex udp_queues uname vmstat watchdog xfs zfs"

// SetToDefault sets the documented defaults, which predate node_exporter's current ones.
func (a *UnixArguments) SetToDefault() {
	*a = UnixArguments{ProcFSPath: "/proc", SysFSPath: "/sys", RootFSPath: "/", UdevDataPath: "/run/udev/data"}

	a.Disk.DeviceExclude = `^(ram|loop|fd|(h|s|v|xv)d[a-z]|nvme\d+n\d+p)\d+$`
	a.EthTool.MetricsInclude = ".*"
	a.Filesystem.TypesExclude = "^(autofs|binfmt_misc|bpf|cgroup2?|configfs|debugfs|devpts|devtmpfs|fusectl|hugetlbfs|iso9660" +
		"|mqueue|nsfs|overlay|proc|procfs|pstore|rpc_pipefs|securityfs|selinuxfs|squashfs|sysfs|tracefs)$"
	a.Filesystem.MountsExclude = "^/(dev|proc|run/credentials/.+|sys|var/lib/docker/.+)($|/)"
	a.Filesystem.MountTimeout = 5 * time.Second

	a.IPVS.BackendLabels = []string{"local_address", "local_port", "remote_address", "remote_port", "proto", "local_mark"}
	a.NTP.IPTTL = 1
	a.NTP.ProtocolVersion = 4
	a.NTP.Server = "127.0.0.1"
	a.NTP.LocalOffsetTolerance = time.Millisecond
	a.NTP.MaxDistance = 3466080 * time.Microsecond

	a.NetClass.IgnoredDevices = "^$"
	a.NetStat.Fields = "^(.*_(InErrors|InErrs)|Ip_Forwarding|Ip(6|Ext)_(InOctets|OutOctets)|Icmp6?_(InMsgs|OutMsgs)" +
		"|TcpExt_(Listen.*|Syncookies.*|TCPSynRetrans|TCPTimeouts)" +
		"|Tcp_(ActiveOpens|InSegs|OutSegs|OutRsts|PassiveOpens|RetransSegs|CurrEstab)" +
		"|Udp6?_(InDatagrams|OutDatagrams|NoPorts|RcvbufErrors|SndbufErrors))$"

	a.PowerSupply.IgnoredSupplies = "^$"
	a.Runit.ServiceDir = "/etc/service"
	a.Supervisord.URL = cmp.Or(os.Getenv("SUPERVISORD_URL"), "http://localhost:9001/RPC2")
	a.Systemd.UnitExclude = `.+\.(automount|device|mount|scope|slice)`
	a.Systemd.UnitInclude = ".+"
	a.Tapestats.IgnoredDevices = "^$"
	a.VMStat.Fields = "^(oom_kill|pgpg|pswp|pg.*fault).*"
}

// Validate reports invalid patterns and mutually exclusive arguments.
func (a *UnixArguments) Validate() error {
	var errs []error
	a.forEachFlag(func(block, name string, v reflect.Value) {
		isPattern := strings.HasSuffix(name, "clude") || strings.HasPrefix(name, "ignored_") || name == "fields"
		if v.Kind() != reflect.String || !isPattern {
			return
		}
		if _, err := regexp.Compile(v.String()); err != nil {
			errs = append(errs, fmt.Errorf("%s > %s: %w", block, name, err))
		}
	})

	for block, both := range map[string][2]string{
		"arp > device":     {a.ARP.DeviceExclude, a.ARP.DeviceInclude},
		"ethtool > device": {a.EthTool.DeviceExclude, a.EthTool.DeviceInclude},
		"hwmon > chip":     {a.HwMon.ChipExclude, a.HwMon.ChipInclude},
		"netdev > device":  {a.NetDev.DeviceExclude, a.NetDev.DeviceInclude},
	} {
		if both[0] != "" && both[1] != "" {
			errs = append(errs, fmt.Errorf("%s_exclude and %[1]s_include: set one of them", block))
		}
	}
	return errors.Join(errs...)
}

// FindDefects implements component.DefectFinder.
func (a UnixArguments) FindDefects() []component.Defect {
	known := []string{"local_address", "local_port", "remote_address", "remote_port", "proto", "local_mark"}
	for _, label := range a.IPVS.BackendLabels {
		if label != "" && !slices.Contains(known, label) {
			return []component.Defect{component.NewDefect(fmt.Errorf("%q is unknown: use some of %s", label, strings.Join(known, ", ")), "ipvs", "backend_labels")}
		}
	}
	return nil
}

// forEachFlag calls f with each argument that is a flag of node_exporter, or a part of one.
func (a *UnixArguments) forEachFlag(f func(block, name string, v reflect.Value)) {
	ForEachField(reflect.ValueOf(a).Elem(), "", func(block string, field reflect.StructField, v reflect.Value) {
		if field.Tag.Get("flag") != "" {
			name, _, _ := strings.Cut(field.Tag.Get("alloy"), ",")
			f(block, name, v)
		}
	})
}

// BuildSettings converts the arguments to collectors and flags of node_exporter.
func (a *UnixArguments) BuildSettings() node.Settings {
	s := node.Settings{Collectors: a.listCollectors(), Flags: ExtractFlags(reflect.ValueOf(*a))}
	s.Flags["collector.netdev.netlink"] = []string{"false"}
	if a.Disk.DeviceInclude != "" {
		s.Flags["collector.diskstats.device-exclude"] = []string{""}
	}
	return s
}

// listCollectors returns the names of the enabled collectors.
func (a *UnixArguments) listCollectors() []string { return a.Collectors.ListEnabled(unixOnByDefault) }
