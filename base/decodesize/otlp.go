package decodesize

// The OTLP requests. The sizes match the collector's pdata, with a margin for the growth of slices.
var OTLPMetrics, OTLPLogs, OTLPTraces = describeOTLP()

func describeOTLP() (metrics, logs, traces *Message) {
	value := &Message{}
	attribute := Field{Bytes: 96, Inner: &Message{2: {Inner: value}}}
	*value = Message{
		5: {Bytes: 48, Inner: &Message{1: {Bytes: 64, Inner: value}}}, // array
		6: {Bytes: 48, Inner: &Message{1: attribute}},                 // map
	}

	request := func(item Field) *Message {
		resource := &Message{1: attribute, 3: {Bytes: 112, Inner: &Message{3: {Bytes: 32}, 4: {Bytes: 32}}}}
		scope := &Message{1: {Inner: &Message{3: attribute}}, 2: item}
		return &Message{1: {Bytes: 160, Inner: &Message{1: {Inner: resource}, 2: {Bytes: 144, Inner: scope}}}}
	}

	exemplar := Field{Bytes: 160, Inner: &Message{7: attribute}}
	number := Field{Bytes: 16}
	buckets := Field{Inner: &Message{2: {Bytes: 16, PerByte: 16}}}
	points := func(point Message) Field {
		return Field{Bytes: 48, Inner: &Message{1: {Bytes: 240, Inner: &point}}}
	}
	metric := &Message{
		5:  points(Message{5: exemplar, 7: attribute}),                       // gauge
		7:  points(Message{5: exemplar, 7: attribute}),                       // sum
		9:  points(Message{6: number, 7: number, 8: exemplar, 9: attribute}), // histogram
		10: points(Message{1: attribute, 8: buckets, 9: buckets, 11: exemplar}),
		11: points(Message{6: {Bytes: 32}, 7: attribute}), // summary
		12: attribute,
	}

	span := &Message{
		9:  attribute,
		11: {Bytes: 80, Inner: &Message{3: attribute}},
		13: {Bytes: 96, Inner: &Message{4: attribute}},
	}
	record := &Message{5: {Inner: value}, 6: attribute}

	metrics = request(Field{Bytes: 112, Inner: metric})
	logs = request(Field{Bytes: 160, Inner: record})
	traces = request(Field{Bytes: 240, Inner: span})
	return metrics, logs, traces
}
