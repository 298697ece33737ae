package otel

import (
	"context"

	"github.com/divvy-collector/divvy/otel/wire"
)

// The context of a request carries its received protobuf up to the next component. A Store writes
// these bytes and need not encode the data again. Any other component may change the data.
type receivedKey struct{}

func withReceived(ctx context.Context, body []byte) context.Context {
	return context.WithValue(ctx, receivedKey{}, body)
}

func loadReceived(ctx context.Context) []byte {
	body, _ := ctx.Value(receivedKey{}).([]byte)
	return body
}

func withoutReceived(ctx context.Context) context.Context {
	if loadReceived(ctx) == nil {
		return ctx
	}
	return withReceived(ctx, nil)
}

// encodeRequest returns data as a request. The received bytes are not used if their items are in
// other fields than today's OTLP has them, since they could not be halved.
func encodeRequest[D any](ctx context.Context, signal wire.Signal, items int, data D, marshal func(D) ([]byte, error)) (r wire.Request, err error) {
	r = wire.Request{Signal: signal, Items: items, Body: loadReceived(ctx)}
	if r.Body == nil || r.CountItems() != items {
		r.Body, err = marshal(data)
	}
	return r, err
}
