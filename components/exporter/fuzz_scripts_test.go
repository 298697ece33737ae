package exporter

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/miekg/dns"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// newScript returns a script for pairs of pattern and response. Seeds in testdata select an
// exchange by its index.
func newScript(frame func(request, response []byte) []byte, pairs ...string) fuzztest.Script {
	s := fuzztest.Script{Frame: frame}
	for i := 0; i < len(pairs); i += 2 {
		s.Exchanges = append(s.Exchanges, fuzztest.Exchange{Pattern: pairs[i], Response: pairs[i+1]})
	}
	return s
}

func addGreeting(s fuzztest.Script) fuzztest.Script {
	s.Greets = true
	return s
}

func be16(n int) string  { return string(binary.BigEndian.AppendUint16(nil, uint16(n))) }
func be32(n int) string  { return string(binary.BigEndian.AppendUint32(nil, uint32(n))) }
func le16(n int) string  { return string(binary.LittleEndian.AppendUint16(nil, uint16(n))) }
func be64(n int) string  { return be32(0) + be32(n) }
func zeros(n int) string { return strings.Repeat("\x00", n) }

// prefix8 and prefix16 put the length before s.
func prefix8(s string) string  { return string([]byte{byte(len(s))}) + s }
func prefix16(s string) string { return be16(len(s)) + s }

func newRedisScript() fuzztest.Script {
	bulk := func(s string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(s), s) }
	array := func(items ...string) string { return fmt.Sprintf("*%d\r\n%s", len(items), strings.Join(items, "")) }
	return newScript(nil,
		"CONFIG", array(bulk("databases"), bulk("2"), bulk("maxmemory"), bulk("0"), bulk("client-output-buffer-limit"), bulk("normal 0 0 0")),
		"\nINFO", bulk("# Server\r\nredis_version:7.0.1\r\nuptime_in_seconds:5\r\n# Replication\r\nrole:master\r\nslave0:ip=a,port=1,state=online,offset=1,lag=0\r\n"+
			"# Commandstats\r\ncmdstat_get:calls=2,usec=3,usec_per_call=1.5,rejected_calls=0,failed_calls=0\r\n# Errorstats\r\nerrorstat_ERR:count=1\r\n"+
			"# Latencystats\r\nlatency_percentiles_usec_get:p50=1.0,p99=2.0\r\n# Keyspace\r\ndb0:keys=1,expires=0,avg_ttl=0\r\n"),
		"LATEST", array(array(bulk("command"), ":1\r\n", ":2\r\n", ":3\r\n")),
		"HISTOGRAM", array(bulk("get"), array(bulk("calls"), ":2\r\n", bulk("histogram_usec"), array(":1\r\n", ":2\r\n"))),
		"SLOWLOG\r\n$3\r\nGET", array(array(":1\r\n", ":2\r\n", ":3\r\n", array(bulk("get")))),
		"SLOWLOG", ":1\r\n",
		"LIST", bulk("id=3 addr=a:1 fd=8 name=n age=1 idle=0 flags=N db=0 sub=0 qbuf=0 omem=0 cmd=get user=default resp=2\n"),
		"SCAN", array(bulk("0"), array(bulk("k"))),
		"", "+OK\r\n")
}

func newMemcachedScript() fuzztest.Script {
	return newScript(nil,
		"stats slabs", "STAT 1:chunk_size 96\r\nSTAT 1:cmd_set 2\r\nSTAT 1:cas_hits 1\r\nSTAT 1:cas_badval 0\r\nSTAT total_malloced 1\r\nEND\r\n",
		"stats items", "STAT items:1:number 1\r\nSTAT items:1:age 2\r\nEND\r\n",
		"stats settings", "STAT maxconns 1024\r\nSTAT lru_crawler yes\r\nSTAT hot_max_factor 0.20\r\nEND\r\n",
		"stats", "STAT version 1.6.18\r\nSTAT rusage_user 0.5\r\nSTAT curr_connections 2\r\nSTAT cmd_set 2\r\nSTAT cas_misses 0\r\nSTAT cas_hits 1\r\nSTAT cas_badval 0\r\nEND\r\n")
}

func newPostgresScript() fuzztest.Script {
	const text, bigint, timestamp = 25, 20, 1184
	message := func(kind, body string) string { return kind + be32(4+len(body)) + body }
	ready := message("Z", "I")
	done := message("C", "SELECT 1\x00") + ready
	columns := func(types ...int) string {
		body := be16(len(types))
		for _, oid := range types {
			body += "c\x00" + zeros(6) + be32(oid) + zeros(8)
		}
		return message("T", body)
	}
	row := func(values ...string) string {
		body := be16(len(values))
		for _, v := range values {
			body += be32(len(v)) + v
		}
		return message("D", body)
	}
	s := newScript(nil,
		"user\x00", message("R", be32(0))+message("S", "server_version\x0015.4\x00")+message("K", be64(1))+ready,
		"version()", columns(text)+row("PostgreSQL 15.4")+done,
		"FROM pg_settings", columns(text, text, text, text, text)+row("work_mem", "4", "kB", "Memory.", "integer")+done,
		"pg_locks", columns(text, text, bigint)+row("shop", "sharelock", "7")+done,
		"pg_postmaster_start_time", columns(timestamp)+row("2026-01-02 03:04:05.6+01")+done,
		"datconnlimit", columns(text, bigint)+row("shop", "-1")+done,
		"pg_database_size", message("1", "")+message("t", be16(1)+be32(text))+columns(bigint)+ready,
		"E"+be32(9), message("2", "")+row(be64(7))+done, // Bind and Execute
		"SELECT", message("E", "SERROR\x00C42P01\x00Mno such table\x00P1\x00\x00")+ready)
	s.Fixed = newScript(nil,
		"SHOW server_version", columns(text)+row("15.4")+done, // follows an invalid version
		"Q"+be32(6)+";", message("I", "")+ready, // the exporter sleeps for a second after a failed ping
	).Exchanges
	return s
}

// encodeMySQLPackets numbers packets from the sequence number first on.
func encodeMySQLPackets(first int, payloads ...string) (packets string) {
	for i, p := range payloads {
		packets += le16(len(p)) + string([]byte{0, byte(first + i)}) + p
	}
	return packets
}

func newMySQLScript() fuzztest.Script {
	const ok, eof = "\x00\x00\x00\x02\x00\x00\x00", "\xfe\x00\x00\x02\x00"
	column := prefix8("def") + zeros(3) + prefix8("c") + "\x00\x0c\x21" + zeros(5) + "\xfd" + zeros(5)
	result := func(rowHeader string, values ...string) string {
		payloads, row := []string{string([]byte{byte(len(values))})}, rowHeader
		for _, v := range values {
			payloads, row = append(payloads, column), row+prefix8(v)
		}
		return encodeMySQLPackets(1, append(payloads, eof, row, eof)...)
	}
	return addGreeting(newScript(nil,
		"", encodeMySQLPackets(0, "\x0a8.0.36\x00"+be32(1)+"12345678\x00\xff\xf7\x21\x02\x00\xff\x80\x15"+zeros(10)+"123456789012\x00mysql_native_password\x00"),
		"mysql_native_password", encodeMySQLPackets(2, ok),
		"SET ", encodeMySQLPackets(1, ok),
		"@@version", result("", "8.0.36"),
		"GLOBAL STATUS", result("", "Com_select", "7"),
		"GLOBAL VARIABLES", result("", "wsrep_provider_options", "gcache.size = 128M;"),
		"file_summary_by_instance", encodeMySQLPackets(1, "\x00"+be32(1)+le16(0)+le16(1)+zeros(3), column, eof), // COM_STMT_PREPARE
		"\x00\x00\x00\x17", result(zeros(2), "/a", "e", "1", "2", "3", "4"), // COM_STMT_EXECUTE
		"\x01\x00\x00\x00\x0e", encodeMySQLPackets(1, ok), // COM_PING
		"\x00\x00\x00\x03", encodeMySQLPackets(1, "\xff\x7a\x04#42S02no such table")))
}

func newMSSQLScript() fuzztest.Script {
	frame := func(_, tokens []byte) []byte {
		return append([]byte("\x04\x01"+be16(8+len(tokens))+"\x00\x00\x01\x00"), tokens...)
	}
	done := "\xfd" + zeros(12)
	column := func(typeInfo, name string) string { return zeros(6) + typeInfo + "\x01" + name + "\x00" }
	return newScript(frame,
		"\x12\x01\x00", "\x00\x00\x0b\x00\x06\x01\x00\x11\x00\x01\xff\x10\x00\x00\x00\x00\x00\x02", // PRELOGIN
		"\x10\x01\x00", "\xad"+le16(12)+"\x01\x74\x00\x00\x04\x01S\x00\x10\x00\x00\x00"+done, // LOGIN7
		"F\x00R\x00O\x00M", "\x81"+le16(4)+column("\x26\x04", "v")+column("\xe7\x10\x00\x09\x04\xd0\x00\x34", "k")+column("\x6a\x05\x09\x02", "d")+column("\x6f\x08", "t")+
			"\xd1\x04\x07\x00\x00\x00"+le16(2)+"a\x00"+"\x05\x01\x07\x00\x00\x00"+"\x08"+zeros(8)+done,
		"", done)
}

func newGRPCScript() fuzztest.Script {
	const data, headers, settings, endStream, endHeaders = 0, 1, 4, 1, 4
	frame := func(kind, flags byte, stream int, payload string) string {
		return be32(len(payload))[1:] + string([]byte{kind, flags}) + be32(stream) + payload
	}
	field := func(name, value string) string { return "\x00" + prefix8(name) + prefix8(value) }
	return addGreeting(newScript(nil,
		"", frame(settings, 0, 0, ""),
		"\x00\x01"+be32(1)+zeros(5), frame(headers, endHeaders, 1, field(":status", "200")+field("content-type", "application/grpc"))+
			frame(data, 0, 1, "\x00"+be32(2)+"\x08\x01")+frame(headers, endHeaders|endStream, 1, field("grpc-status", "0"))))
}

// newDNSScript returns a script for pairs of pattern and record.
func newDNSScript(pairs ...string) fuzztest.Script {
	s := newScript(func(request, response []byte) []byte { return append(bytes.Clone(request[:2]), response...) }, pairs...)
	for i, e := range s.Exchanges {
		record, err := dns.NewRR(e.Response)
		if err != nil {
			panic(err)
		}
		message := dns.Msg{Response: true, Answer: []dns.RR{record}}
		packed, err := message.Pack()
		if err != nil {
			panic(err)
		}
		s.Exchanges[i].Response = string(packed[2:]) // without the ID
	}
	return s
}

// snmpModule has metrics below 1.3.1 to get and below 1.3.2 to walk. 1.3.4 is empty.
const snmpModule = `{auths: {public_v2: {community: public, version: 2}}, modules: {m: {get: [1.3.1.1.0], walk: [1.3.2, 1.3.4], retries: 0, metrics: [
	{name: uptime, oid: 1.3.1.1, type: gauge},
	{name: by_name, oid: 1.3.2.1, type: counter, indexes: [{labelname: i, type: gauge}, {labelname: name, type: DisplayString}],
		lookups: [{labels: [i], labelname: alias, oid: 1.3.2.5, type: DisplayString}]},
	{name: by_address, oid: 1.3.2.2, type: DateAndTime, indexes: [{labelname: a, type: InetAddress}, {labelname: b, type: OctetString}]},
	{name: by_port, oid: 1.3.2.3, type: Bits, enum_values: {0: a}, indexes: [{labelname: a, type: LldpPortId}, {labelname: b, type: InetAddressMissingSize}]},
	{name: by_mac, oid: 1.3.2.4, type: InetAddress, indexes: [{labelname: a, type: PhysAddress48}, {labelname: b, type: OctetString, implied: true}]}]}}}`

// encodeSNMPResponse encodes pairs of an OID after 1.3 and a value. The client accepts the request
// ID 0 for every request.
func encodeSNMPResponse(pairs ...string) string {
	element := func(tag, content string) string { return tag + "\x82" + prefix16(content) }
	variables := ""
	for i := 0; i < len(pairs); i += 2 {
		variables += "\x30" + prefix8("\x06"+prefix8("\x2b"+pairs[i])+pairs[i+1])
	}
	return element("\x30", "\x02\x01\x01\x04"+prefix8("public")+element("\xa2", strings.Repeat("\x02\x01\x00", 3)+element("\x30", variables)))
}

func newSNMPScript() fuzztest.Script {
	const endOfView = "\x82\x00"
	return newScript(nil,
		"\x06\x02\x2b\x02\x05\x00", encodeSNMPResponse(
			"\x02\x01\x01\x02ab", "\x41\x01\x07",
			"\x02\x02\x01\x04\x0a\x00\x00\x01\x01x", "\x04"+prefix8("\x07\xea\x01\x02\x03\x04\x05\x06"),
			"\x02\x03\x05\x02\x01p\x01\x0a\x00\x00\x01", "\x04\x01\x80",
			"\x02\x04\x01\x02\x03\x04\x05\x06x", "\x04\x04\x0a\x00\x00\x01",
			"\x02\x05\x01", "\x04\x03eth",
			"\x03", endOfView),
		"\x06\x04\x2b\x01\x01\x00", encodeSNMPResponse("\x01\x01\x00", "\x43\x01\x07"),
		"", encodeSNMPResponse("\x05", endOfView))
}
