package exporter

import (
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Windows returns the component type prometheus.exporter.windows. It exports no targets, and exists
// so that one file can serve divvy on Linux and Alloy on Windows.
func Windows() component.Kind {
	return component.Of[windowsArguments, Exports]("prometheus.exporter.windows",
		func(env component.Env, _ windowsArguments) (component.Instance[windowsArguments], error) {
			env.Export(Exports{Targets: []args.Target{}})
			return component.Inactive[windowsArguments]("exports no targets: this component works only in Alloy on Windows"), nil
		}).As(accounting.RoleExporter)
}

type windowsArguments struct {
	EnabledCollectors []string `alloy:"enabled_collectors,attr,optional"`

	DNS           *windowsList         `alloy:"dns,block,optional"`
	Exchange      *windowsList         `alloy:"exchange,block,optional"`
	Mscluster     *windowsList         `alloy:"mscluster,block,optional"`
	Netframework  *windowsList         `alloy:"netframework,block,optional"`
	Network       *windowsLegacyFilter `alloy:"network,block,optional"`
	PhysicalDisk  *windowsFilter       `alloy:"physical_disk,block,optional"`
	Printer       *windowsFilter       `alloy:"printer,block,optional"`
	ScheduledTask *windowsFilter       `alloy:"scheduled_task,block,optional"`
	SMB           *windowsList         `alloy:"smb,block,optional"`
	SMBClient     *windowsList         `alloy:"smb_client,block,optional"`
	SMTP          *windowsLegacyFilter `alloy:"smtp,block,optional"`
	TCP           *windowsList         `alloy:"tcp,block,optional"`
	TextFile      *windowsTextFile     `alloy:"text_file,block,optional"`
	Textfile      *windowsTextFile     `alloy:"textfile,block,optional"`
	Time          *windowsList         `alloy:"time,block,optional"`

	DFSR *struct {
		SourcesEnabled []string `alloy:"sources_enabled,attr,optional"`
	} `alloy:"dfsr,block,optional"`
	Filetime *struct {
		FilePatterns []string `alloy:"file_patterns,attr,optional"`
	} `alloy:"filetime,block,optional"`
	IIS *struct {
		AppInclude    string `alloy:"app_include,attr,optional"`
		AppExclude    string `alloy:"app_exclude,attr,optional"`
		AppWhitelist  string `alloy:"app_whitelist,attr,optional"`
		AppBlacklist  string `alloy:"app_blacklist,attr,optional"`
		SiteInclude   string `alloy:"site_include,attr,optional"`
		SiteExclude   string `alloy:"site_exclude,attr,optional"`
		SiteWhitelist string `alloy:"site_whitelist,attr,optional"`
		SiteBlacklist string `alloy:"site_blacklist,attr,optional"`
	} `alloy:"iis,block,optional"`
	LogicalDisk *struct {
		List         windowsList         `alloy:",squash"`
		LegacyFilter windowsLegacyFilter `alloy:",squash"`
	} `alloy:"logical_disk,block,optional"`
	MSMQ *struct {
		WhereClause string `alloy:"where_clause,attr,optional"`
	} `alloy:"msmq,block,optional"`
	MSSQL *struct {
		EnabledClasses []string `alloy:"enabled_classes,attr,optional"`
	} `alloy:"mssql,block,optional"`
	Net *struct {
		List   windowsList   `alloy:",squash"`
		Filter windowsFilter `alloy:",squash"`
	} `alloy:"net,block,optional"`
	Performancecounter *struct {
		Objects string `alloy:"objects,attr,optional"`
	} `alloy:"performancecounter,block,optional"`
	Process *struct {
		LegacyFilter           windowsLegacyFilter `alloy:",squash"`
		EnableIISWorkerProcess bool                `alloy:"enable_iis_worker_process,attr,optional"`
		CounterVersion         int                 `alloy:"counter_version,attr,optional"`
	} `alloy:"process,block,optional"`
	Service *struct {
		Filter            windowsFilter `alloy:",squash"`
		UseAPI            string        `alloy:"use_api,attr,optional"`
		WhereClause       string        `alloy:"where_clause,attr,optional"`
		EnableV2Collector string        `alloy:"enable_v2_collector,attr,optional"`
	} `alloy:"service,block,optional"`
	Update *struct {
		Online         bool          `alloy:"online,attr,optional"`
		ScrapeInterval time.Duration `alloy:"scrape_interval,attr,optional"`
	} `alloy:"update,block,optional"`
}

type windowsList struct {
	EnabledList []string `alloy:"enabled_list,attr,optional"`
}

type windowsFilter struct {
	Include string `alloy:"include,attr,optional"`
	Exclude string `alloy:"exclude,attr,optional"`
}

type windowsLegacyFilter struct {
	Filter    windowsFilter `alloy:",squash"`
	Whitelist string        `alloy:"whitelist,attr,optional"`
	Blacklist string        `alloy:"blacklist,attr,optional"`
}

type windowsTextFile struct {
	Directories       []string `alloy:"directories,attr,optional"`
	TextFileDirectory string   `alloy:"text_file_directory,attr,optional"`
}
