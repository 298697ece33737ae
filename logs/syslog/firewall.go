package syslog

import (
	"bytes"
	"time"
)

// isFirewallText reports whether b begins with a message ID of Cisco ASA or FTD.
func isFirewallText(b []byte) bool {
	return bytes.HasPrefix(b, []byte("%ASA-")) || bytes.HasPrefix(b, []byte("%FTD-"))
}

// parseFirewallMessage parses the messages of Cisco ASA and FTD that do not begin with a time. The
// host is optional in both forms, and the second one is called EMBLEM:
//
//	HOST : %ASA-6-302013: TEXT
//	HOST :Jan  2 15:04:05 UTC: %ASA-session-6-302013: TEXT
func (m *Message) parseFirewallMessage(b []byte, now time.Time) bool {
	start := bytes.IndexByte(b, '%')
	if start < 0 || !isFirewallText(b[start:]) {
		return false
	}

	host, stamp, _ := bytes.Cut(b[:start], []byte{':'})
	host = bytes.TrimSpace(host)
	if bytes.IndexByte(host, ' ') >= 0 {
		return false
	}

	stamp = bytes.TrimLeft(stamp, " ")
	if len(stamp) > 0 {
		wall, zone, ok := parseWallClock(stamp)
		if !ok {
			return false
		}
		offsets, _ := cutZone(zone, true)
		m.Time = wall.resolve(offsets, now)
	}

	if len(host) > 0 {
		m.Host = host
	}
	m.Text = b[start:]
	return true
}
