package cloudguard

import (
	"context"
	"errors"
	"reflect"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/smithy-go/middleware"
	"github.com/prometheus/prometheus/discovery/targetgroup"
)

// A valueHookContext calls hook when a value is looked up.
type valueHookContext struct {
	context.Context
	hook func()
}

func (c valueHookContext) Value(key any) any {
	c.hook()
	return c.Context.Value(key)
}

// guardClientCredentials guards the credentials of the client in a field of a discoverer. Any
// refresh may make a new client. Its first operation looks up values in the context before it
// retrieves credentials or starts a goroutine.
func guardClientCredentials(client reflect.Value, next refreshFunc) refreshFunc {
	return func(ctx context.Context) ([]*targetgroup.Group, error) {
		var done atomic.Bool
		return next(valueHookContext{ctx, func() {
			if !done.Load() && !client.IsNil() && !done.Swap(true) {
				GuardCredentials(getCredentials(client))
			}
		}})
	}
}

// getCredentials returns the credentials of a client. Only the options of an operation expose
// them, so it calls one, with an option that makes it fail before any request.
func getCredentials(client reflect.Value) (credentials aws.CredentialsProvider) {
	operations := copyOperations(client)
	operation := getField(operations, operations.Type().Field(0).Name)
	option := reflect.MakeFunc(operation.Type().In(2).Elem(), func(args []reflect.Value) []reflect.Value {
		options := args[0].Elem()
		credentials, _ = options.FieldByName("Credentials").Interface().(aws.CredentialsProvider)
		options.FieldByName("APIOptions").Set(reflect.ValueOf([]func(*middleware.Stack) error{
			func(*middleware.Stack) error { return errors.ErrUnsupported },
		}))
		return nil
	})
	operation.Call([]reflect.Value{reflect.ValueOf(context.Background()), reflect.New(operation.Type().In(1).Elem()), option})
	return credentials
}
