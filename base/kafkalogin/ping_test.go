package kafkalogin

import (
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestClientKeepsOneRespondingBrokerUntilItFails(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()

	cluster, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()

	client, err := kgo.NewClient(kgo.SeedBrokers(silent.Addr().String(), cluster.ListenAddrs()[0]))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	f := func(wantsResponse bool, wantSeeds int) {
		t.Helper()
		err := Ping(t.Context(), client)
		if seeds := len(client.SeedBrokers()); (err == nil) != wantsResponse || seeds != wantSeeds {
			t.Errorf("got %v and %d seeds; want %d", err, seeds, wantSeeds)
		}
	}
	f(true, 1)
	f(true, 1)
	cluster.Close()
	f(false, 2)
}
