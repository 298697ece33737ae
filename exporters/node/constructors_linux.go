package node

import (
	"log/slog"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/node_exporter/collector"
)

// A Collector collects the metrics of one subsystem of the machine.
type Collector = collector.Collector

// isNoDataError reports whether a collector failed because the machine lacks its data source.
func isNoDataError(err error) bool { return collector.IsNoDataError(err) }

// constructors create the collectors for Linux. DRBD is missing, because its constructor is not
// exported.
var constructors = map[string]func(*slog.Logger) (collector.Collector, error){
	"arp":                 collector.NewARPCollector,
	"bcache":              collector.NewBcacheCollector,
	"bonding":             collector.NewBondingCollector,
	"btrfs":               collector.NewBtrfsCollector,
	"buddyinfo":           collector.NewBuddyinfoCollector,
	"cgroups":             collector.NewCgroupSummaryCollector,
	"conntrack":           collector.NewConntrackCollector,
	"cpu":                 collector.NewCPUCollector,
	"cpu_vulnerabilities": collector.NewVulnerabilitySysfsCollector,
	"cpufreq":             collector.NewCPUFreqCollector,
	"diskstats":           collector.NewDiskstatsCollector,
	"dmi":                 collector.NewDMICollector,
	"dmmultipath":         collector.NewDMMultipathCollector,
	"drm":                 collector.NewDrmCollector,
	"edac":                newEdacCollector,
	"entropy":             collector.NewEntropyCollector,
	"ethtool":             collector.NewEthtoolCollector,
	"fibrechannel":        collector.NewFibreChannelCollector,
	"filefd":              collector.NewFileFDStatCollector,
	"filesystem":          collector.NewFilesystemCollector,
	"hwmon":               collector.NewHwMonCollector,
	"infiniband":          collector.NewInfiniBandCollector,
	"interrupts":          collector.NewInterruptsCollector,
	"ipvs":                collector.NewIPVSCollector,
	"kernel_hung":         collector.NewKernelHungCollector,
	"ksmd":                collector.NewKsmdCollector,
	"lnstat":              collector.NewLnstatCollector,
	"loadavg":             collector.NewLoadavgCollector,
	"logind":              collector.NewLogindCollector,
	"mdadm":               collector.NewMdadmCollector,
	"meminfo":             newMeminfoCollector,
	"meminfo_numa":        collector.NewMeminfoNumaCollector,
	"mountstats":          collector.NewMountStatsCollector,
	"netclass":            collector.NewNetClassCollector,
	"netdev":              collector.NewNetDevCollector,
	"netstat":             newNetstatCollector,
	"network_route":       collector.NewNetworkRouteCollector,
	"nfs":                 collector.NewNfsCollector,
	"nfsd":                collector.NewNFSdCollector,
	"ntp":                 collector.NewNtpCollector,
	"nvme":                newNVMeCollector,
	"nvmesubsystem":       collector.NewNVMeSubsystemCollector,
	"os":                  collector.NewOSCollector,
	"pcidevice":           collector.NewPcideviceCollector,
	"perf":                collector.NewPerfCollector,
	"powersupplyclass":    collector.NewPowerSupplyClassCollector,
	"pressure":            collector.NewPressureStatsCollector,
	"processes":           collector.NewProcessStatCollector,
	"qdisc":               collector.NewQdiscStatCollector,
	"rapl":                collector.NewRaplCollector,
	"resctrl":             collector.NewResctrlCollector,
	"runit":               collector.NewRunitCollector,
	"schedstat":           collector.NewSchedstatCollector,
	"selinux":             collector.NewSelinuxCollector,
	"slabinfo":            collector.NewSlabinfoCollector,
	"sockstat":            collector.NewSockStatCollector,
	"softirqs":            collector.NewSoftirqsCollector,
	"softnet":             collector.NewSoftnetCollector,
	"stat":                collector.NewStatCollector,
	"supervisord":         collector.NewSupervisordCollector,
	"swap":                collector.NewSwapCollector,
	"sysctl":              collector.NewSysctlCollector,
	"systemd":             collector.NewSystemdCollector,
	"tainted":             collector.NewTaintedCollector,
	"tapestats":           collector.NewTapestatsCollector,
	"tcpstat":             collector.NewTCPStatCollector,
	"textfile":            collector.NewTextFileCollector,
	"thermal_zone":        collector.NewThermalZoneCollector,
	"time":                collector.NewTimeCollector,
	"timex":               collector.NewTimexCollector,
	"udp_queues":          collector.NewUDPqueuesCollector,
	"uname":               collector.NewUnameCollector,
	"vmstat":              collector.NewvmStatCollector,
	"watchdog":            collector.NewWatchdogCollector,
	"wifi":                collector.NewWifiCollector,
	"xfrm":                collector.NewXfrmCollector,
	"xfs":                 collector.NewXFSCollector,
	"zfs":                 collector.NewZFSCollector,
	"zoneinfo":            collector.NewZoneinfoCollector,
}

// readFlag returns the value of one of node_exporter's flags.
func readFlag(name string) string { return kingpin.CommandLine.GetFlag(name).Model().Value.String() }

// newNVMeCollector discards the collector's log, which warns on every machine that a metric is
// deprecated.
func newNVMeCollector(*slog.Logger) (collector.Collector, error) {
	return collector.NewNVMeCollector(slog.New(slog.DiscardHandler))
}

// An edacCollector succeeds without memory controllers, which virtual machines lack, so that alerts
// on node_scrape_collector_success do not fire for them.
type edacCollector struct{ collector.Collector }

func newEdacCollector(log *slog.Logger) (collector.Collector, error) {
	c, err := collector.NewEdacCollector(log)
	return edacCollector{c}, err
}

func (c edacCollector) Update(ch chan<- prometheus.Metric) error {
	if err := c.Collector.Update(ch); !isNoDataError(err) {
		return err
	}
	return nil
}
