package connguard

import "testing"

func TestKafkaValidatesTheLogin(t *testing.T) {
	const mechanisms = "\x00\x00\x00\x11\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x05PLAIN"
	const empty, token = "\x00\x00\x00\x00", "\x00\x00\x00\x08\x05\x04\x01\xff\x00\x0c\x00\x00"
	const handshake = "\x00\x00\x00\x08\x00\x11\x00\x00\x00\x00\x00\x00"

	f := newCheck(t, NewKafka, handshake)
	f(mechanisms, mechanisms, "")
	f(empty, "", "does not fit")
	f("\x00\x00\x00\x0a\x00\x00\x00\x09\x00\x00\x04\x00\x00\x00", "", "does not fit") // with another correlation ID

	f = newCheck(t, NewKafka, handshake, "\x00\x00\x00\x04\x00a\x00b") // PLAIN
	f(empty, empty, "")
	f(token, "", "is not empty")

	newCheck(t, NewKafka, handshake, "\x00\x00\x00\x07n,,n=me")(token, token, "") // SCRAM
	newCheck(t, NewKafka, "\x00\x00\x00\x04\x60\x82\x02\x00")(token, token, "")   // GSSAPI
}
