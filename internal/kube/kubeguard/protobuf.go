package kubeguard

import (
	"bytes"
	"errors"

	"google.golang.org/protobuf/encoding/protowire"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// sanitizeProtobuf reads only the fields that lead to quantities. It rejects a malformed message,
// in which the generated decoders could find other fields.
//
//	"k8s\x00" | 1: {1: API version, 2: kind} | 2: object
func sanitizeProtobuf(data []byte, t decodeTarget) ([]byte, error) {
	found := false
	if err := visitEnvelope(data, t, func([]byte) { found = true }); err != nil || !found {
		return data, err
	}
	data = bytes.Clone(data)
	return data, visitEnvelope(data, t, func(quantity []byte) { fillBytes(quantity, '0') })
}

// visitEnvelope calls visit for the text of each excessive quantity.
func visitEnvelope(data []byte, t decodeTarget, visit func([]byte)) error {
	envelope, ok := bytes.CutPrefix(data, []byte("k8s\x00"))
	if !ok {
		return nil // the serializer rejects it
	}
	var version, kind, object []byte
	err := visitFields(envelope, false, func(number protowire.Number, value []byte) error {
		if number == 2 {
			object = value
		}
		if number != 1 {
			return nil
		}
		return visitFields(value, false, func(number protowire.Number, value []byte) error {
			switch number {
			case 1:
				version = value
			case 2:
				kind = value
			}
			return nil
		})
	})
	if err != nil {
		return err
	}
	if l := t.findLayout(schema.FromAPIVersionAndKind(string(version), string(kind))); l != nil {
		return l.visitMessage(object, visit)
	}
	return nil
}

// visitMessage calls visit for the text of each excessive quantity in a message.
func (l *layout) visitMessage(message []byte, visit func([]byte)) error {
	return visitFields(message, l.values != nil, func(number protowire.Number, value []byte) error {
		if l.isQuantity && isExcessive(value) {
			visit(value)
		}
		if child := l.byNumber[number]; child != nil {
			return child.visitMessage(value, visit)
		}
		return nil
	})
}

var errMalformed = errors.New("malformed protobuf message")

// visitFields calls visit for each field that has a length. A map entry must have no other
// fields, because the generated decoders ignore the wire type there.
func visitFields(message []byte, isMapEntry bool, visit func(protowire.Number, []byte) error) error {
	for len(message) > 0 {
		number, typ, n := protowire.ConsumeTag(message)
		if n < 0 || typ == protowire.StartGroupType || isMapEntry && typ != protowire.BytesType {
			return errMalformed
		}
		message = message[n:]
		if n = protowire.ConsumeFieldValue(number, typ, message); n < 0 {
			return errMalformed
		}
		if typ == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(message)
			if err := visit(number, value); err != nil {
				return err
			}
		}
		message = message[n:]
	}
	return nil
}
