package component

import (
	"slices"
	"testing"
)

// A releasedInstance uses the names of the released API. It echoes each message.
type releasedInstance struct {
	plainInstance
	env Env
}

func (i *releasedInstance) Told(from string, message []byte) { i.env.Tell(from, message) }

func TestDeprecatedNamesExchangeMessages(t *testing.T) {
	var sent []string
	send := func(node string, message []byte) { sent = append(sent, node+": "+string(message)) }
	kind := Of[arguments, exports]("test.released", func(env Env, _ arguments) (Instance[arguments], error) {
		env.SendMessage("a", []byte("built"))
		return &releasedInstance{env: env}, nil
	})
	for _, env := range []Env{{Tell: send}, {SendMessage: send}} {
		sent = nil
		r, err := kind.Build(env, arguments{})
		if err != nil {
			t.Fatal(err)
		}
		r.Told("b", []byte("old"))
		r.ReceiveMessage("c", []byte("new"))
		if want := []string{"a: built", "b: old", "c: new"}; !slices.Equal(sent, want) {
			t.Errorf("sent %q; want %q", sent, want)
		}
	}
}
