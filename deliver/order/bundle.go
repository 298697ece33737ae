package order

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/base/protofield"
)

// fieldBundled repeats in a bundle, once for each message. No Message has this field.
const fieldBundled = 100

// AppendToBundle appends an encoded Message to a bundle, which may be empty.
func AppendToBundle(bundle, message []byte) []byte {
	bundle = protowire.AppendTag(bundle, fieldBundled, protowire.BytesType)
	return protowire.AppendBytes(bundle, message)
}

// SplitBundle returns the encoded messages in data, in order. Any other data is
// returned as one message.
func SplitBundle(data []byte) (messages [][]byte) {
	for tag, message := range protofield.All(data) {
		if tag != fieldBundled<<3|protofield.Bytes {
			return [][]byte{data}
		}
		messages = append(messages, message)
	}
	return messages
}
