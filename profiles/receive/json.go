package receive

import (
	"fmt"
	"sync"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// jsonCodec decodes JSON requests, such as hand-written ones sent with curl. It follows the
// protobuf JSON mapping: each field has two names, bytes may use either base64 alphabet, and
// unknown fields are skipped. So package protojson parses the request, and protoCodec decodes the
// re-encoded result.
type jsonCodec struct{}

// Name returns the name of the codec in the content type.
func (jsonCodec) Name() string { return "json" }

// Marshal returns the empty message, which is the only response.
func (jsonCodec) Marshal(any) ([]byte, error) { return []byte("{}"), nil }

// Unmarshal decodes b into a *pushRequest.
func (jsonCodec) Unmarshal(b []byte, message any) error {
	m := dynamicpb.NewMessage(pushDescriptor())
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(b, m); err != nil {
		return fmt.Errorf("read JSON: %w", err)
	}

	raw, err := proto.Marshal(m)
	if err != nil {
		return fmt.Errorf("convert JSON to protobuf: %w", err)
	}
	return protoCodec{}.Unmarshal(raw, message)
}

// pushDescriptor returns the descriptor of push.v1.PushRequest and its nested messages. It replaces
// the code generated from push.proto, which would add module dependencies.
var pushDescriptor = sync.OnceValue(func() protoreflect.MessageDescriptor {
	file, err := protodesc.NewFile(&descriptorpb.FileDescriptorProto{
		Name:    new("push.proto"),
		Package: new("push.v1"),
		Syntax:  new("proto3"),
		MessageType: []*descriptorpb.DescriptorProto{
			describeMessage("PushRequest", repeatedField("series", "RawProfileSeries")),
			describeMessage("RawProfileSeries",
				repeatedField("labels", "LabelPair"),
				repeatedField("samples", "RawSample"),
				repeatedField("annotations", "ProfileAnnotation")),
			describeMessage("LabelPair", stringField("name"), stringField("value")),
			describeMessage("RawSample",
				singularField("raw_profile", descriptorpb.FieldDescriptorProto_TYPE_BYTES),
				stringField("ID")),
			describeMessage("ProfileAnnotation", stringField("key"), stringField("value")),
		},
	}, nil)
	if err != nil {
		panic("BUG: describe push.v1.PushRequest: " + err.Error())
	}
	return file.Messages().ByName("PushRequest")
})

// describeMessage returns the descriptor of a message whose fields are numbered from 1.
func describeMessage(name string, fields ...*descriptorpb.FieldDescriptorProto) *descriptorpb.DescriptorProto {
	for i, f := range fields {
		f.Number = new(int32(i + 1))
	}
	return &descriptorpb.DescriptorProto{Name: &name, Field: fields}
}

func singularField(name string, kind descriptorpb.FieldDescriptorProto_Type) *descriptorpb.FieldDescriptorProto {
	return &descriptorpb.FieldDescriptorProto{
		Name:  &name,
		Type:  &kind,
		Label: descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL.Enum(),
	}
}

func stringField(name string) *descriptorpb.FieldDescriptorProto {
	return singularField(name, descriptorpb.FieldDescriptorProto_TYPE_STRING)
}

// repeatedField returns the descriptor of a repeated message field.
func repeatedField(name, message string) *descriptorpb.FieldDescriptorProto {
	f := singularField(name, descriptorpb.FieldDescriptorProto_TYPE_MESSAGE)
	f.Label = descriptorpb.FieldDescriptorProto_LABEL_REPEATED.Enum()
	f.TypeName = new(".push.v1." + message)
	return f
}
