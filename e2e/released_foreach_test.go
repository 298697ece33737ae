package e2e

import (
	"fmt"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/testkit/dockerfake"
)

// foreachCases has the storage of components in a foreach over objects without an id. 0.4.0 names
// their directories by position: foreach_0_1, foreach_0_2 and so on. 0.5.0 and 0.6.0 name them by a
// hash, and keep the positions as links.
var foreachCases = []storageCase{
	newForeachCase("foreach-loki-logins", "main", lineSignal.withOutput("endpoint {", customerEndpoint)),
	newForeachCase("foreach-remote-write-logins", "tenants.v1/v1", sampleSignal.withOutput("endpoint {", customerEndpoint)),
	newForeachCase("foreach-otlp-logins", "metrics-*", pointSignal.withOutput("client {", customerClient)),
	{
		name: "foreach-docker-positions", since: release040, static: true,
		write:   readSource(readCustomerLines, func(s *storageFixture) { configureCustomerContainers(s, "before", 0) }),
		files:   listCustomerPaths("loki.source.docker.in/positions"),
		prepare: func(s *storageFixture) { configureCustomerContainers(s, "out", 1) },
		want:    newCustomerLines,
	},
	{
		name: "foreach-file-positions", since: release040, upgrade: true, rollback: true, // they contain inodes and absolute paths
		write:   readSource(readCustomerLines, func(s *storageFixture) { configureCustomerFiles(s, "before", 0) }),
		files:   listCustomerPaths("loki.source.file.in/positions"),
		prepare: func(s *storageFixture) { configureCustomerFiles(s, "out", 1) },
		want:    newCustomerLines,
	},
}

// foreachCustomers are the items of the collection. They are not sorted, so that a migration cannot
// confuse their position with their order by name.
var foreachCustomers = []struct {
	name  string
	port  int // less 20000; it is part of the hashed names in the archives
	lines int // that the first program reads
}{
	{"cinema", 3501, 1},
	{"airline", 3502, 2},
	{"bakery", 3503, 3},
}

// readCustomerLines is the sum of the lines of foreachCustomers.
const readCustomerLines = 6

var newCustomerLines = deliveries{
	`{job="cinema"}`:  {"2026-01-01T00:00:01.123456789Z cinema"},
	`{job="airline"}`: {"2026-01-01T00:00:02.123456789Z airline"},
	`{job="bakery"}`:  {"2026-01-01T00:00:03.123456789Z bakery"},
}

// These openings of blocks add the login of the current customer.
const (
	customerEndpoint = `endpoint {
    basic_auth {
      username = customer.name
      password = customer.password
    }`
	customerClient = `client {
    headers = {"Authorization" = "Basic " + encoding.to_base64(customer.name + ":" + customer.password)}`
)

// formatCustomerLoop returns a foreach that runs the template for each of foreachCustomers.
func formatCustomerLoop(template string) string {
	var collection strings.Builder
	for _, c := range foreachCustomers {
		fmt.Fprintf(&collection, "    {name = %q, password = %q, port = %d},\n", c.name, "key-of-"+c.name, c.port)
	}

	return fmt.Sprintf(`
foreach "customers" {
  collection = [
%s  ]
  var = "customer"
  template {%s}
}
`, &collection, template)
}

// listCustomerPaths returns a path below the directory that 0.4.0 gives to each customer.
func listCustomerPaths(path string) (paths []string) {
	for i := range foreachCustomers {
		paths = append(paths, fmt.Sprintf("foreach.customers/foreach_0_%d/%s", i+1, path))
	}
	return paths
}

// newForeachCase returns a case in which each customer has the pipeline of g, with a backlog in the
// named queue. Each backlog must arrive with the login and the tenant of its customer.
func newForeachCase(name, queueName string, g storedSignal) storageCase {
	ownPort := strings.NewReplacer(`":23500"`, `string.format(":%d", 20000 + customer.port)`, "23500", "20000 + customer.port")
	config := formatCustomerLoop(ownPort.Replace(g.input) + g.output)

	push := func(s *storageFixture, seconds ...int) {
		for _, c := range foreachCustomers {
			s.inputPort = 20000 + c.port
			g.push(s, listItems([]string{c.name}, "orders", seconds...)...)
		}
	}

	want := deliveries{}
	for _, c := range foreachCustomers {
		sender := fmt.Sprintf("%[1]s:key-of-%[1]s@%[1]s", c.name)
		for key, items := range g.describe(listItems([]string{c.name}, "orders", 1, 2, 3)) {
			want[strings.Replace(key, c.name, sender, 1)] = items
		}
	}

	return storageCase{
		name: name, since: release040, static: true, rollback: true,
		write: func(s *storageFixture) {
			s.configure(config)
			s.backend.setFault(rejectAll)
			s.start()
			push(s, 1, 2)
			s.stop()
		},
		backlogs: listCustomerPaths("*.out/" + queueName),
		prepare:  useConfig(config),
		sendNew:  func(s *storageFixture) { push(s, 3) },
		want:     want,
	}
}

// configureCustomerContainers gives each customer a container with its lines and newLines more, and
// a source that sends them to the loki.write with the label.
func configureCustomerContainers(s *storageFixture, label string, newLines int) {
	daemon := dockerfake.Start(s.t)
	for _, c := range foreachCustomers {
		daemon.Create(c.name, false, nil)
		daemon.Run(c.name)
		for second := range c.lines + newLines {
			daemon.Write(c.name, dockerfake.Stdout, storageTime(second).UnixNano(), c.name+"\n")
		}
	}

	s.configure(lokiWriteConfig(label) + formatCustomerLoop(fmt.Sprintf(`
loki.source.docker "in" {
  host       = %q
  targets    = [{__meta_docker_container_id = customer.name}]
  labels     = {job = customer.name}
  forward_to = [loki.write.%s.receiver]
}
`, daemon.Host, label)))
}

// configureCustomerFiles is like configureCustomerContainers for files.
func configureCustomerFiles(s *storageFixture, label string, newLines int) {
	for _, c := range foreachCustomers {
		var content strings.Builder
		for second := range c.lines + newLines {
			fmt.Fprintln(&content, storageTime(second).Format(time.RFC3339Nano), "stdout F", c.name)
		}
		s.writeLogFile(c.name+".log", content.String())
	}

	s.configure(lokiWriteConfig(label) + formatCustomerLoop(fmt.Sprintf(`
loki.source.file "in" {
  targets    = [{__path__ = sys.env("DIR") + "/" + customer.name + ".log", job = customer.name}]
  forward_to = [loki.process.cri.receiver]
}

loki.process "cri" {
  stage.cri { }
  stage.label_keep {
    values = ["job"]
  }
  forward_to = [loki.write.%s.receiver]
}
`, label)))
}
