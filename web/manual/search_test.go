package manual

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestSearchRanksHeadingsBeforeText(t *testing.T) {
	sections := newTestManual(map[string]string{
		"README":          "# Index\n\nqueue\n",
		"alerts":          "# Alerts\n\nA queue, a queue and a queue on a full disk.\n\n## DivvyQueueFull\n\n## Backups\n\nThe disk is not full.\n",
		"delivery":        "# Delivery\n\n## Size of the queue\n\nA group of files.\n\n## Queue\n\nOn disk.\n",
		"queues":          "# Queues\n\n## Format\n\nSegments.\n\n## Limits\n\nOne queue.\n",
		"reference/write": "# write\n\n| name | meaning |\n|---|---|\n| ´queue_size´ | Uses [files](../delivery.md). |\n",
	}).ListSections()

	f := func(query, want string) {
		t.Helper()
		results, _ := Search(sections, query, 10)
		var got []string
		for _, result := range results {
			got = append(got, result.URL())
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q finds %q; want %q", query, got, want)
		}
	}

	f("QUEUE", "delivery#queue delivery#size-of-the-queue queues queues#limits alerts#divvyqueuefull alerts reference/write")
	f(`"full disk"`, "alerts alerts#backups")
	f("Why is my disk full?", "alerts alerts#backups")
	f("the", "delivery#size-of-the-queue alerts#backups")
	f("queues segments", "queues#format")
	f("delivery", "delivery")
	f("Delivery.md", "delivery")
	f("queue_size", "reference/write")
	f("up", "")
	f("meaning", "")
	f("segments missing", "queues#format")
	f("absent missing", "")
	f(" ? ", "")
	f("\xff(.*", "")

	if results, total := Search(sections, "queue", 2); len(results) != 2 || total != 7 {
		t.Errorf("got %d of %d results; want 2 of 7", len(results), total)
	}
}

func TestSearchRanksWholeWordsBeforePrefixes(t *testing.T) {
	sections := newTestManual(map[string]string{
		"prefix": "# Temporary output has handovers\n",
		"whole":  "# Traces\n\nAn HA pair sends them out to Tempo.\n",
	}).ListSections()

	for _, query := range []string{"HA", "tempo", "out"} {
		results, total := Search(sections, query, 1)
		if total != 2 || results[0].Page != "whole" {
			t.Errorf("%q finds %v first of %d; want the page whole first of 2", query, results, total)
		}
	}
}

func TestUpgradeNotesRankLastUnlessRequested(t *testing.T) {
	sections := newTestManual(map[string]string{
		"logs":          "# Logs\n\n## Files\n\nOlder files are read after an upgrade to 0.2.0.\n\nSo are lines.\n",
		"upgrade-notes": "# Upgrade notes\n\n## 0.2.0\n\nOld lines are dropped.\n",
	}).ListSections()

	f := func(query, want string) {
		t.Helper()
		results, total := Search(sections, query, 1)
		if total != 2 || results[0].Page != want {
			t.Errorf("%q finds %v first of %d; want the page %s first of 2", query, results, total, want)
		}
	}

	f("old lines", "logs")
	f("no lines", "logs") // "no" and "not" also begin "notes"
	f("lines are not dropped", "logs")
	f("dropped lines", "logs") // only the notes have both words
	f("upgrade old lines", "upgrade-notes")
	f("0.2.0", "upgrade-notes")
}

func TestExcerptsShowTheMatches(t *testing.T) {
	f := func(text, query, want string) {
		t.Helper()
		results, _ := Search(newTestManual(map[string]string{"page": "# Title\n\n" + text}).ListSections(), query, 1)
		got := ""
		for _, fragment := range results[0].Excerpt {
			if fragment.IsMatch {
				fragment.Text = "[" + fragment.Text + "]"
			}
			got += fragment.Text
		}
		if got != want {
			t.Errorf("%q has the excerpt %q; want %q", query, got, want)
		}
	}

	f("A disk.\n\nThe **Disk** is\n´full´.", "full disk", "The [Disk] is [full].")
	f("![picture](a.png)\n\nFirst.\n\nSecond.", "title", "First.")
	f("| a | b | c |\n|---|---|---|\n| ´x\\|y´ | | İ &amp; z\\* |", "z", "x|y · İ & [z]*")
	f("´´´\nblock {\n\tsize = 1\n}\n´´´", "size siz", "block { [size] = 1 }")
	f("It has one.\n\nAn HA pair.", "ha", "An [HA] pair.")
	f("", "title", "")

	filler := strings.Repeat("größer ", 100)
	f(filler+"disk "+filler, "disk", "… "+strings.Repeat("größer ", 7)+"[disk] "+strings.Repeat("größer ", 17)+"…")
}

func TestCommonTermsFindTheirPageFirst(t *testing.T) {
	m := Embedded()
	sections := m.ListSections()

	f := func(query, want string) {
		t.Helper()
		results, _ := Search(sections, query, 1)
		if len(results) == 0 {
			t.Errorf("%q finds nothing; want %s", query, want)
		} else if got := results[0]; got.Page != want && got.URL() != want {
			t.Errorf("%q finds %s first; want %s", query, got.URL(), want)
		}

		// divvy doc searches only if its argument is not a topic.
		if section, ok := m.Find(query); ok && section.Page != want && section.URL() != want {
			t.Errorf("%q is a topic of %s; want %s", query, section.URL(), want)
		}
	}

	f("cardinality", "aggregation")
	f("high availability", "clustering")
	f("high memory", "operate#memory")
	f("i/o timeout", "errors")
	f("tls: certificate required", "errors")
	f("kube-state-metrics", "kubernetes")
	f("Grafana Cloud", "metrics")
	f("upgrade notes", "upgrade-notes")
	f("vulnerability", "security")
	f("SECURITY", "security")
	f("SECURITY.md", "security")
	f("CVE", "security")
	f("HA", "clustering")
	f("sharding", "clustering")
	f("Tempo", "opentelemetry")
	f("log level", "blocks#logging")
	f("changelog", "upgrade-notes")
	f("CHANGELOG.md", "upgrade-notes")
	f("breaking changes", "upgrade-notes")
	f("downgrade", "operate#rollback")
	f("rollback", "operate#rollback")
	f("mTLS", "reference/tls-config")
	f("multi-tenancy", "metrics#tenants")
	f("backpressure", "guarantees#what-can-be-lost")
	f("uninstall", "install#as-a-service")
	f("out of memory", "operate#memory")
	f("OOMKilled", "operate#memory")
	f("RSS", "operate#memory")

	// Questions and error messages of the users of Alloy, Prometheus and Promtail.
	f("integrations/unix", "metrics#the-labels-job-and-instance")
	f("exported_instance", "metrics#the-labels-job-and-instance")
	f("metric_relabel_configs", "metrics#drop-or-change-series")
	f("federation", "metrics#federation")
	f("native histograms", "metrics#native-histograms")
	f("missing metric", "troubleshoot#one-metric-is-missing")
	f("does not exist or is out of scope", "configuration#the-scope-of-a-module")
	f("skip old logs", "logs#skip-old-logs")
	f("docker run", "install#docker-run")
	f("UI remote access", "install#reach-the-ui-from-another-machine")
	f("entry too far behind", "errors#sending-lines")
	f("timestamp too old", "errors")
	f("ingestion rate limit exceeded", "errors#sending-lines")
	f("context deadline exceeded", "errors#connecting-to-a-server")
	f("INVALID is not a valid start token", "errors#scraping")
	f("send stage.metrics to remote_write", "reference/loki.process#stagemetrics")
	f("connection refused", "errors#connecting-to-a-server")
	f("self-signed", "errors#connecting-to-a-server")
	f("certificate signed by unknown authority", "errors#connecting-to-a-server")
	f("no org id", "errors#connecting-to-a-server")
	f("out of order sample", "errors#sending-samples")
	f("duplicate sample for timestamp", "errors#sending-samples")
	f("sample_limit exceeded", "errors#scraping")
	f("permission denied", "errors#reading-lines")
	f("too many open files", "errors#reading-lines")
	f("fsnotify.NewWatcher", "errors#reading-lines")
	f("address already in use", "errors#loading-a-configuration")
}

func TestQuestionsFindTheirAnswer(t *testing.T) {
	sections := Embedded().ListSections()

	f := func(query, want string) {
		t.Helper()
		results, _ := Search(sections, query, 3)
		var got []string
		for _, result := range results {
			got = append(got, result.URL())
		}
		if !slices.Contains(got, want) {
			t.Errorf("%q finds %q; want %s among them", query, got, want)
		}
	}

	f("reload does not detect env variable changes", "configuration#environment-variables")
	f("some pods consume more memory than others", "clustering#even-load")
	f("kubernetes events duplicate logs clustered", "reference/loki.source.kubernetes_events")
	f("each daemonset pod watches all pods logs", "kubernetes#discover-only-the-pods-of-one-node")
	f("basic auth for UI", "blocks#http")
	f("access scrape params in relabel __param_module", "metrics#url-parameters")
	f("blank Content-Type", "errors#scraping")
	f("remote write max_retries", "delivery#limit-retries")
	f("journal no logs", "reference/loki.source.journal#no-logs-arrive")
	f("syslog no logs", "reference/loki.source.syslog#no-logs-arrive")
	f("maximum number of log files tailing", "logs#many-files")
	f("timestamp from JSON log", "logs#timestamps")
	f("drop log lines containing string", "logs#drop-lines")
	f("remove port from instance label", "reference/rule#common-rules")
	f("target down but curl works", "troubleshoot#a-target-is-down")
	f("exclude files from __path__", "reference/local.file_match")
	f("re-read log files from beginning", "logs#read-files-again")
	f("redact sensitive data in logs", "logs#mask-sensitive-data")
	f("tenant based on label logs", "logs#tenants")
	f("json stage not working kubernetes pod logs", "logs#a-stage-is-not-working")
	f("duplicate logs after restart", "logs#duplicate-lines")
	f("otlp resource attributes as loki labels", "opentelemetry#send-otlp-logs-to-loki")
	f("root span not yet received", "opentelemetry#sampling-whole-traces")
	f("otlp exporter HTTPS_PROXY", "reference/otelcol.exporter.otlphttp")
	f("failed to create fsnotify watcher", "errors#reading-lines")
	f("keep some series of one metric", "metrics#keep-only-some-series-of-one-metric")
	f("default value if label is missing", "reference/rule#common-rules")
	f("remote write to two destinations", "configuration#multiple-destinations")
	f("conditional if else expression", "configuration#conditions-and-variables")
	f("ServiceMonitor ignored no targets", "troubleshoot#a-target-is-not-discovered")
}

func TestPartialMatchesRankByRarity(t *testing.T) {
	m := newTestManual(map[string]string{
		"a": "# A\n\nA queue.\n",
		"b": "# B\n\nOne queue.\n",
		"c": "# C\n\nThe queue.\n\nOne retry.\n",
	})

	results, _ := Search(m.ListSections(), "queues max_retries", 1)
	want := "C (partial match)\n  divvy doc c\n  One retry.\n"
	if got := m.RenderResults(results, Terminal{}); got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestIdenticalRowsAppearOnce(t *testing.T) {
	table := "| flag | meaning |\n|---|---|\n| --addr | address of a node |\n"
	sections := newTestManual(map[string]string{"a": "# A\n\n" + table, "b": "# B\n\n" + table}).ListSections()

	for _, query := range []string{"addr", "change node address"} {
		if _, total := Search(sections, query, 10); total != 1 {
			t.Errorf("%q finds %d sections; want 1", query, total)
		}
	}
}

func TestGlobalBlocksAreTopics(t *testing.T) {
	for _, name := range []string{"http", "logging", "tracing", "remotecfg", "import.git"} {
		section, _ := Embedded().Find(name)
		if section.Page != blocksPage || section.Heading != name {
			t.Errorf("%s opens %q; want its block", name, section.URL())
		}
	}
}

func TestUpstreamNamesFindTheirExporterFirst(t *testing.T) {
	sections := Embedded().ListSections()

	f := func(query, exporter string) {
		t.Helper()
		want := "reference/prometheus.exporter." + exporter
		results, _ := Search(sections, query, 1)
		if len(results) == 0 {
			t.Errorf("%q finds nothing; want %s", query, want)
		} else if got := results[0].Page; got != want {
			t.Errorf("%q finds %s first; want %s", query, got, want)
		}
	}

	f("apache_exporter", "apache")
	f("azure-metrics-exporter", "azure")
	f("blackbox_exporter", "blackbox")
	f("yet-another-cloudwatch-exporter", "cloudwatch")
	f("consul_exporter", "consul")
	f("dnsmasq_exporter", "dnsmasq")
	f("elasticsearch_exporter", "elasticsearch")
	f("stackdriver_exporter", "gcp")
	f("kafka_exporter", "kafka")
	f("memcached_exporter", "memcached")
	f("mongodb_exporter", "mongodb")
	f("sql_exporter", "mssql")
	f("mysqld_exporter", "mysql")
	f("postgres_exporter", "postgres")
	f("process-exporter", "process")
	f("redis_exporter", "redis")
	f("snmp_exporter", "snmp")
	f("squid-exporter", "squid")
	f("statsd_exporter", "statsd")
	f("node_exporter", "unix")
}

// Each message of several words in the table of errors finds that page first, although most of its
// words may be stop words.
func TestQuotedMessagesFindTheTableOfErrors(t *testing.T) {
	page, err := os.ReadFile("../../docs/errors.md")
	if err != nil {
		t.Fatal(err)
	}

	sections := Embedded().ListSections()
	firstCells := regexp.MustCompile("(?m)^\\| `[^|]*").FindAllString(string(page), -1)
	messages := regexp.MustCompile("`[^`]+`").FindAllString(strings.Join(firstCells, "\n"), -1)
	if len(messages) == 0 {
		t.Fatal("the table has no messages")
	}

	for _, message := range messages {
		query := strings.Trim(message, "`")
		if len(strings.Fields(query)) <= maxKeywords {
			continue
		}

		results, _ := Search(sections, query, 1)
		if len(results) == 0 {
			t.Errorf("%q finds nothing", query)
		} else if results[0].Page != errorsPage {
			t.Errorf("%q finds %s first", query, results[0].URL())
		} else if !strings.Contains(results[0].line, query) {
			t.Errorf("%q shows the row %q", query, results[0].line)
		}
	}
}
