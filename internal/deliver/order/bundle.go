package order

import "google.golang.org/protobuf/encoding/protowire"

// fieldBundled repeats in a bundle, once for each message. To a version without bundles, a bundle
// is the message of a queue without a name, which it ignores.
const fieldBundled protowire.Number = 100

// AppendToBundle appends an encoded Message to a bundle, which may be empty.
func AppendToBundle(bundle, message []byte) []byte {
	bundle = protowire.AppendTag(bundle, fieldBundled, protowire.BytesType)
	return protowire.AppendBytes(bundle, message)
}

// SplitBundle returns the encoded messages in data, in order. Anything but a valid bundle is
// returned as one message.
func SplitBundle(data []byte) (messages [][]byte) {
	for rest := data; ; {
		field, kind, tagSize := protowire.ConsumeTag(rest)
		if tagSize < 0 || field != fieldBundled || kind != protowire.BytesType {
			return [][]byte{data}
		}

		message, size := protowire.ConsumeBytes(rest[tagSize:])
		if size < 0 {
			return [][]byte{data}
		}

		messages = append(messages, message)
		rest = rest[tagSize+size:]
		if len(rest) == 0 {
			return messages
		}
	}
}
