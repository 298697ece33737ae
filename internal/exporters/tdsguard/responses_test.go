package tdsguard

import (
	"encoding/binary"
	"strings"
)

// le encodes n in width bytes.
func le(width, n int) string {
	return string(binary.LittleEndian.AppendUint64(nil, uint64(n))[:width])
}

func zeros(n int) string { return strings.Repeat("\x00", n) }

// sized puts a length of width bytes before s.
func sized(width int, s string) string { return le(width, len(s)) + s }

// wide encodes ASCII as UTF-16, and text puts the number of characters before that.
func wide(s string) string            { return strings.Join(strings.Split(s, ""), "\x00") + zeros(min(len(s), 1)) }
func text(width int, s string) string { return le(width, len(s)) + wide(s) }

func done(status int) string { return "\xfd" + le(2, status) + zeros(10) }

func columns(types ...string) string {
	var b strings.Builder
	for _, t := range types {
		b.WriteString(zeros(6) + t + text(1, "c"))
	}
	return "\x81" + le(2, len(types)) + b.String()
}

func envChange(record string) string { return "\xe3" + sized(2, record) }

func route(server string) string {
	return envChange("\x14"+sized(2, "\x00"+le(2, 1600)+text(2, server))+zeros(2)) + loginAck + done(0)
}

func notice(token, message string) string {
	return token + sized(2, le(4, 208)+"\x01\x10"+text(2, message)+text(1, "db")+text(1, "proc")+le(4, 1))
}

// encodeChallenge returns the token SSPI with a challenge of NTLM.
func encodeChallenge(flags int) string {
	target := le(2, 4) + le(2, 4) + le(4, 56)
	return "\xed" + sized(2, "NTLMSSP\x00"+le(4, 2)+target+le(4, flags)+"12345678"+zeros(8)+target+zeros(12))
}

const (
	domainUser   = "domain%5Cme" // selects NTLM
	instances    = "\x05\x00\x00InstanceName;SHOP;tcp;1500;;"
	plainAddress = "db.test?encrypt=disable"
	collation    = "\x09\x04\xd0\x00\x34"
)

var (
	loginAck  = "\xad" + sized(2, "\x01\x74\x00\x00\x04"+text(1, "S")+"\x10\x00\x00\x00")
	intResult = columns("\x38") + "\xd1" + le(4, 7) + done(0)
	pointer   = sized(1, zeros(16)) + zeros(8)
	tableName = "\x02" + text(2, "dbo") + text(2, "t")
	udt       = "\xf0\xff\xff" + text(1, "db") + text(1, "sys") + text(1, "geography") + text(2, "Microsoft.SqlServer.Types")
)

// A dataType has the encoding of a type, and of some of its values.
type dataType struct {
	info   string
	values []string
}

func listDataTypes() []dataType {
	data := func(n int) string { return strings.Repeat("\x01", n) }
	var types []dataType
	add := func(ids, parameters string, values ...string) {
		for i := range len(ids) {
			types = append(types, dataType{ids[i:i+1] + parameters, values})
		}
	}
	add("\x1f", "", "")
	add("\x30\x32", "", data(1))
	add("\x34", "", data(2))
	add("\x38\x3a\x3b\x7a", "", data(4))
	add("\x3c\x3d\x3e\x7f", "", data(8))
	add("\x26\x6d\x6e\x6f", "\x08", "\x00", sized(1, data(4)), sized(1, data(8)))
	add("\x68", "\x01", "\x00", sized(1, data(1)))
	add("\x24\x25\x27\x2d\x2f", "\x10", "\x00", sized(1, data(16)))
	add("\x37\x3f\x6a\x6c", "\x11\x26\x02", "\x00", sized(1, data(5)), sized(1, data(17)))
	add("\x28", "", "\x00", sized(1, data(3)))
	add("\x29", "\x07", "\x00", sized(1, data(5)))
	add("\x2a", "\x03", "\x00", sized(1, data(7)))
	add("\x2b", "\x00", "\x00", sized(1, data(8)))
	short := []string{"\xff\xff", sized(2, ""), sized(2, data(600))}
	add("\xa5\xad", le(2, 8000), short...)
	add("\xa7\xaf\xe7\xef", le(2, 8000)+collation, short...)
	chunks := sized(4, data(2)) + sized(4, data(600)) + zeros(4)
	plp := []string{le(8, -1), zeros(12), le(8, -2) + chunks, le(8, 602) + chunks, le(8, 2) + chunks, le(8, 1204) + chunks}
	add("\xa5", "\xff\xff", plp...)
	add("\xa7\xe7", "\xff\xff"+collation, plp...)
	add("\xf1", "\x00", plp...)
	add("\xf1", "\x01"+text(1, "db")+text(1, "dbo")+text(2, "schemas"), plp...)
	add(udt[:1], udt[1:], plp...)
	long := []string{"\x00", pointer + le(4, -1), pointer + sized(4, ""), pointer + sized(4, data(600))}
	add("\x22", le(4, 1<<31-1)+tableName, long...)
	add("\x23\x63", le(4, 1<<31-1)+collation+tableName, long...)

	variants := []string{zeros(4)}
	addVariant := func(ids, properties string, n int) {
		for i := range len(ids) {
			variants = append(variants, sized(4, ids[i:i+1]+sized(1, properties)+data(n)))
		}
	}
	addVariant("\x30\x32", "", 1)
	addVariant("\x34", "", 2)
	addVariant("\x28", "", 3)
	addVariant("\x38\x3a\x3b\x7a", "", 4)
	addVariant("\x3c\x3d\x3e\x7f", "", 8)
	addVariant("\x24", "", 16)
	addVariant("\x29\x2a\x2b", "\x02", 8)
	addVariant("\x6a\x6c", "\x09\x02", 5)
	addVariant("\xa5\xad", le(2, 8000), 6)
	addVariant("\xa7\xaf\xe7\xef", collation+le(2, 8000), 6)
	add("\x62", le(4, 8016), variants...)
	return types
}

// encodeResult has each value in a ROW, an NBCROW and a RETURNVALUE. Each row ends with 7.
func (d dataType) encodeResult() string {
	response := columns(d.info, "\x26\x04", "\x38")
	for _, v := range d.values {
		response += "\xd1" + v + "\x00" + le(4, 7) + "\xd2\x02" + v + le(4, 7)
		response += "\xac" + le(2, 1) + text(1, "@out") + "\x01" + zeros(6) + d.info + v
	}
	return response + "\xd2\x03" + le(4, 7) + done(0)
}

// listOtherTokens returns valid tokens that do not change a result.
func listOtherTokens() []string {
	tokens := []string{
		notice("\xab", "Changed database context."), "\x79" + le(4, 1), "\xa9" + sized(2, le(2, 1)), loginAck,
		"\xae\x0a" + sized(4, "\x01") + "\x02" + sized(4, zeros(70)) + "\xff",
		"\xff" + le(2, doneMore|doneError) + zeros(10), "\xfe" + le(2, doneMore) + zeros(10), done(doneMore),
		envChange("\x04" + text(1, "4096") + text(1, "4096")), envChange("\x07" + sized(1, collation) + "\x00"),
		envChange("\x08" + sized(1, le(8, 9)) + "\x00"), envChange("\x09\x00" + sized(1, le(8, 9))), envChange("\x0a\x00" + sized(1, le(8, 9))),
		envChange("\x12\x00\x00\x12\x00\x00"), envChange("\x63"), envChange("\x63\x79" + le(4, 1)),
		// The driver ignores these false lengths.
		"\xab\x00\x00" + notice("\xab", "x")[3:], "\xa9" + le(2, 3) + le(2, 1),
	}
	for _, id := range []byte{1, 2, 3, 5, 6, 11, 12, 13, 15, 16, 17, 18, 19} {
		tokens = append(tokens, envChange(string(id)+text(1, "new")+text(1, "old")))
	}
	return tokens
}
