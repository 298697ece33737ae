package otlpclient

import (
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
)

func TestChannelIsRenewedWithoutCancellingCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := openChannel(func() (*grpc.ClientConn, error) { // it never dials
			return grpc.NewClient("passthrough:///unused", grpc.WithTransportCredentials(insecure.NewCredentials()))
		})
		if err != nil {
			t.Fatal(err)
		}
		defer c.close()

		first := c.acquire()
		c.release(first)
		time.Sleep(4 * time.Minute)
		if c.acquire() != first {
			t.Fatal("the connection was renewed too early")
		}

		time.Sleep(2 * time.Minute)
		if c.acquire() == first {
			t.Error("the connection was not renewed")
		}
		if first.GetState() == connectivity.Shutdown {
			t.Error("the old connection was closed during a call")
		}

		c.release(first)
		if first.GetState() != connectivity.Shutdown {
			t.Error("the old connection is still open")
		}
	})
}
