package kafka

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func isPattern(topic string) bool { return strings.HasPrefix(topic, "^") }

// ValidateTopics reports an empty list, invalid names and invalid regular expressions.
func ValidateTopics(topics []string) error {
	if len(topics) == 0 {
		return errors.New("name at least one topic")
	}

	for _, topic := range topics {
		if _, err := regexp.Compile(topic); err != nil && isPattern(topic) {
			return fmt.Errorf("topic %q: %w", topic, err)
		} else if !isPattern(topic) && strings.ContainsAny(topic, " ,*") {
			return fmt.Errorf("topic %q is not a name; write a list, or begin a regular expression with ^", topic)
		}
	}
	return nil
}

// subscribeTo returns the options for a mix of names and patterns. The client supports only one kind.
func subscribeTo(topics []string) []kgo.Opt {
	if !slices.ContainsFunc(topics, isPattern) {
		return []kgo.Opt{kgo.ConsumeTopics(topics...)}
	}

	patterns := slices.Clone(topics)
	for i, topic := range topics {
		if !isPattern(topic) {
			patterns[i] = "^" + regexp.QuoteMeta(topic) + "$"
		}
	}
	return []kgo.Opt{kgo.ConsumeTopics(patterns...), kgo.ConsumeRegex()}
}

// FindBalancer returns the strategy by which a group assigns partitions.
func FindBalancer(name string) (kgo.GroupBalancer, error) {
	for _, b := range []kgo.GroupBalancer{kgo.RangeBalancer(), kgo.RoundRobinBalancer(), kgo.StickyBalancer(), kgo.CooperativeStickyBalancer()} {
		if b.ProtocolName() == name {
			return b, nil
		}
	}
	return nil, fmt.Errorf("%q is not known; use range, roundrobin, sticky or cooperative-sticky", name)
}

// CheckBrokers reports an address that is empty or a URL.
func CheckBrokers(addresses ...string) error {
	for i, address := range addresses {
		if address == "" || strings.ContainsAny(address, "/, ") {
			return fmt.Errorf(`address %d is not a host with a port, such as "kafka:9092"`, i+1)
		}
	}
	return nil
}
