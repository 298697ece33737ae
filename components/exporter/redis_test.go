package exporter

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// startRedis starts a server and returns its address.
func startRedis(t *testing.T, flags ...string) string {
	t.Helper()
	port := strconv.Itoa(testnet.ReservePort(t))
	flags = append([]string{"--port", port, "--bind", "127.0.0.1", "--save", "", "--dir", t.TempDir()}, flags...)
	startServer(t, exec.Command(findProgram(t, "redis-server", "redis-server"), flags...), newDialCheck("tcp", "127.0.0.1:"+port))
	return "127.0.0.1:" + port
}

// runRedisCommands returns the output of redis-cli for the last command.
func runRedisCommands(t *testing.T, url string, commands ...string) (output string) {
	t.Helper()
	for _, command := range commands {
		out, err := exec.Command(findProgram(t, "redis-cli", "redis-tools"), append([]string{"-c", "-e", "-u", "redis://" + url}, strings.Fields(command)...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v: %s", command, err, out)
		}
		output = string(out)
	}
	return output
}

func TestRedisExportsServerMetrics(t *testing.T) {
	address := startRedis(t, "--requirepass", "hush")
	runRedisCommands(t, "default:hush@"+address, "SET orders:1 7", "SET a,b 1", "XADD log * a 1")
	dir := t.TempDir()
	script, password := filepath.Join(dir, "a.lua"), filepath.Join(dir, "password")
	for path, text := range map[string]string{script: `return {"answer", "42"}`, password: "\ufeffhush\r\n"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	e := startExporter(t, Redis(), `redis_addr = "`+address+`"
		redis_password_file  = "`+password+`"
		check_keys           = ["orders:*"]
		check_single_streams = ["log"]
		check_key_groups     = ["^(a,b)$"]
		count_keys           = ["orders:*"]
		export_client_list   = true
		incl_system_metrics  = true
		script_paths         = ["`+script+`"]`)
	if got := e.targets[0]["instance"]; got != address {
		t.Errorf("instance %q", got)
	}
	e.scrape("", "redis_exporter_build_info{branch", "redis_up 1", `redis_key_value{db="db0",key="orders:1"} 7`, `redis_stream_length{db="db0",stream="log"} 1`,
		`redis_key_group_count{db="db0",key_group="a,b"} 1`, `redis_keys_count{db="db0",key="orders:*"} 1`, "redis_connected_client_info{",
		"redis_config_repl_backlog_size ", "redis_total_system_memory_bytes ", `redis_script_values{filename="`+script+`",key="answer"} 42`)

	e.update(`redis_addr = "redis://:wrong@` + address + `"`)
	if got := e.targets[0]["instance"]; got != "redis://"+address {
		t.Errorf("a password is in a label: %q", got)
	}
	e.scrape("", "redis_up 0", `redis_exporter_last_scrape_error{err="WRONGPASS `)
}

func TestRedisReportsNewConsumerGroups(t *testing.T) {
	address := startRedis(t)
	runRedisCommands(t, address, "XADD log * a 1", "XGROUP CREATE log new 0", "XGROUP CREATE log busy 0", "XREADGROUP GROUP busy me STREAMS log >")
	startExporter(t, Redis(), `redis_addr = "`+address+`"
		check_single_streams = ["log"]`).scrape("",
		`redis_stream_group_entries_read{db="db0",group="new",stream="log"} 0`,
		`redis_stream_group_entries_read{db="db0",group="busy",stream="log"} 1`)
}

func TestRedisNeedsOnlyTheDocumentedCommands(t *testing.T) {
	address := startRedis(t, "--user", "me", "on", ">mine", "+info", "+config", "+slowlog", "+latency", "+client|setname")
	startExporter(t, Redis(), `redis_addr = "redis://me:mine@`+address+`"`).scrape("", "redis_up 1")
	if denied := strings.TrimSpace(runRedisCommands(t, address, "ACL LOG")); denied != "" {
		t.Errorf("the server has denied a command:\n%s", denied)
	}
}

func TestRedisAcceptsEachFormOfAddressAndLogin(t *testing.T) {
	dir := t.TempDir()
	socket := filepath.Join(dir, "s")
	passwords := filepath.Join(dir, "passwords")
	script := filepath.Join(dir, "a.lua")
	address := startRedis(t, "--requirepass", "hush", "--unixsocket", socket, "--user", "me", "on", ">mine", "~*", "+@all")
	runRedisCommands(t, "default:hush@"+address+"/3", "SET k 3")
	for path, text := range map[string]string{
		passwords: "\ufeff" + fmt.Sprintf(`{"redis://%s": "hush", "redis://me@%[1]s": "mine"}`, address),
		script:    `return {"k", redis.call("GET", "k") or "0"}`,
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	expand := strings.NewReplacer("ADDRESS", address, "SOCKET", socket, "MAP", passwords, "SCRIPT", script, "; ", "\n").Replace
	for arguments, want := range map[string]string{
		`redis_addr = "hush@ADDRESS"`:                                                "redis_up 1",
		`redis_addr = "valkey://me:mine@ADDRESS"; redis_password = "wrong"`:          "redis_up 1",
		`redis_addr = "redis://:mine@ADDRESS"; redis_user = "me"`:                    "redis_up 1",
		`redis_addr = "tcp://ADDRESS"; redis_user = "me"; redis_password = "mine"`:   "redis_up 1",
		`redis_addr = "unix://SOCKET"; redis_password = "hush"`:                      "redis_up 1",
		`redis_addr = "ADDRESS"; redis_password_map_file = "MAP"`:                    "redis_up 1",
		`redis_addr = "ADDRESS"; redis_password_map_file = "MAP"; redis_user = "me"`: "redis_up 1",
		`redis_addr = "redis://:hush@ADDRESS/3"; script_path = "SCRIPT"`:             `redis_script_values{filename="SCRIPT",key="k"} 3`,
		`redis_addr = "ADDRESS"`:                                                     `redis_exporter_last_scrape_error{err="NOAUTH `,
		`redis_addr = "unix://SOCKET.none"`:                                          `redis_exporter_last_scrape_error{err="dial unix SOCKET.none`,
	} {
		t.Run(arguments, func(t *testing.T) { startExporter(t, Redis(), expand(arguments)).scrape("", expand(want)) })
	}
}

func TestRedisReportsWhyAReplyIsRejected(t *testing.T) {
	server := fuzztest.StartStreamServer(t, newScript(nil, "", "HTTP/1.1 400 Bad Request\r\n"))
	startExporter(t, Redis(), `redis_addr = "`+server.Address+`"`).scrape("", `redis_exporter_last_scrape_error{err="a response that begins with \"HTTP/1.1`)
	silent := fuzztest.StartStreamServer(t, newScript(nil, "never", ""))
	startExporter(t, Redis(), `redis_addr = "`+silent.Address+"\"\nconnection_timeout = \"500ms\"").scrape("", "redis_up 0",
		`redis_exporter_last_scrape_error{err="read tcp `+silent.Address+`: i/o timeout"}`)
}

func TestRedisReadsKeysFromAllNodesOfACluster(t *testing.T) {
	if testing.Short() {
		t.Skip("a cluster takes seconds to form")
	}
	t.Parallel()
	bus := strconv.Itoa(testnet.ReservePort(t))
	a := startRedis(t, "--requirepass", "hush", "--cluster-enabled", "yes", "--cluster-port", bus)
	b := startRedis(t, "--requirepass", "hush", "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(testnet.ReservePort(t)))
	const login = "default:hush@"
	runRedisCommands(t, login+a, "CLUSTER ADDSLOTSRANGE 0 8191")
	runRedisCommands(t, login+b, "CLUSTER ADDSLOTSRANGE 8192 16383", "CLUSTER MEET "+strings.Replace(a, ":", " ", 1)+" "+bus)
	isReady := func(node string) bool {
		return strings.Contains(runRedisCommands(t, login+node, "CLUSTER INFO"), "cluster_state:ok")
	}
	for tick, timeout := time.Tick(50*time.Millisecond), time.After(testTimeout); !isReady(a) || !isReady(b); {
		select {
		case <-tick:
		case <-timeout:
			t.Fatal("the cluster does not form")
		}
	}
	runRedisCommands(t, login+a, "SET b 1", "SET a 2") // in the slots 3300 and 15495
	e := startExporter(t, Redis(), `redis_addr = "`+a+`"
		redis_password    = "hush"
		is_cluster        = true
		check_single_keys = ["a", "b"]`)
	for range 2 {
		e.scrape("", "redis_up 1", `redis_key_value{db="db0",key="b"} 1`, `redis_key_value{db="db0",key="a"} 2`)
	}
}

func TestMemcachedExportsServerMetrics(t *testing.T) {
	server := findProgram(t, "memcached", "memcached")
	port := strconv.Itoa(testnet.ReservePort(t))
	startServer(t, exec.Command(server, "-p", port, "-l", "127.0.0.1", "-u", "nobody"), newDialCheck("tcp", "127.0.0.1:"+port))
	e := startExporter(t, Memcached(), `address = "127.0.0.1:`+port+`"`)
	if got := e.targets[0]["instance"]; got != "127.0.0.1:"+port {
		t.Errorf("instance %q", got)
	}
	e.scrape("", "memcached_exporter_build_info", "memcached_up 1", "memcached_current_connections ")
}

func TestStaticServesItsText(t *testing.T) {
	e := startExporter(t, Static(), `text = "# TYPE a gauge\na{b=\"c\"} 1"`)
	e.scrape("", `a{b="c"} 1`+"\n")
	if _, err := decodeArguments(t, Static(), `text = "a b c"`); err == nil {
		t.Error("invalid text is accepted")
	}
}
