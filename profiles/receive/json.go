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

// jsonCodec reads requests in JSON, as people write them for curl. What that may
// look like is for protobuf to say: each field has two names, bytes may be in
// either alphabet of base64, and unknown fields are stepped over. So its library
// reads them, and protoCodec what it makes of them.
type jsonCodec struct{}

// Name is that in the content type.
func (jsonCodec) Name() string { return "json" }

// Marshal returns the empty message, and the only one that is sent.
func (jsonCodec) Marshal(any) ([]byte, error) { return []byte("{}"), nil }

// Unmarshal reads a *pushRequest.
func (jsonCodec) Unmarshal(b []byte, message any) error {
	m := dynamicpb.NewMessage(pushDescriptor())
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(b, m); err != nil {
		return fmt.Errorf("read JSON: %w", err)
	}
	raw, err := proto.Marshal(m)
	if err != nil {
		return fmt.Errorf("encode what was read from JSON: %w", err)
	}
	return protoCodec{}.Unmarshal(raw, message)
}

// pushDescriptor returns the description of push.v1.PushRequest and what is in it:
// push.proto without the generated code, which brings modules of its own.
var pushDescriptor = sync.OnceValue(func() protoreflect.MessageDescriptor {
	file, err := protodesc.NewFile(&descriptorpb.FileDescriptorProto{
		Name: proto.String("push.proto"), Package: proto.String("push.v1"), Syntax: proto.String("proto3"),
		MessageType: []*descriptorpb.DescriptorProto{
			describeMessage("PushRequest", repeatedField("series", "RawProfileSeries")),
			describeMessage("RawProfileSeries", repeatedField("labels", "LabelPair"), repeatedField("samples", "RawSample"), repeatedField("annotations", "ProfileAnnotation")),
			describeMessage("LabelPair", stringField("name"), stringField("value")),
			describeMessage("RawSample", singularField("raw_profile", descriptorpb.FieldDescriptorProto_TYPE_BYTES), stringField("ID")),
			describeMessage("ProfileAnnotation", stringField("key"), stringField("value")),
		},
	}, nil)
	if err != nil {
		panic("BUG: describe push.v1.PushRequest: " + err.Error())
	}
	return file.Messages().ByName("PushRequest")
})

// describeMessage returns a message whose fields are numbered from 1.
func describeMessage(name string, fields ...*descriptorpb.FieldDescriptorProto) *descriptorpb.DescriptorProto {
	for i, f := range fields {
		f.Number = proto.Int32(int32(i + 1))
	}
	return &descriptorpb.DescriptorProto{Name: &name, Field: fields}
}

// singularField returns a field with one value.
func singularField(name string, kind descriptorpb.FieldDescriptorProto_Type) *descriptorpb.FieldDescriptorProto {
	return &descriptorpb.FieldDescriptorProto{Name: &name, Type: &kind, Label: descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL.Enum()}
}

func stringField(name string) *descriptorpb.FieldDescriptorProto {
	return singularField(name, descriptorpb.FieldDescriptorProto_TYPE_STRING)
}

// repeatedField returns a field with any number of messages.
func repeatedField(name, message string) *descriptorpb.FieldDescriptorProto {
	f := singularField(name, descriptorpb.FieldDescriptorProto_TYPE_MESSAGE)
	f.Label, f.TypeName = descriptorpb.FieldDescriptorProto_LABEL_REPEATED.Enum(), proto.String(".push.v1."+message)
	return f
}
