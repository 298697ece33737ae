package exporter

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"reflect"
	"time"

	"github.com/Shopify/sarama"
	"github.com/grafana/kafka_exporter/exporter"

	"github.com/divvy-collector/divvy/internal/connguard"
)

// A dialFunc opens a connection.
type dialFunc func(network, address string) (net.Conn, error)

func (f dialFunc) Dial(network, address string) (net.Conn, error) { return f(network, address) }

// kafkaDialTimeout is the default of sarama.
const kafkaDialTimeout = 30 * time.Second

// guardKafka makes a new exporter validate all further responses. kafka_exporter accepts neither
// a client nor a dialer, and its constructor has already requested the metadata. So guardKafka
// finds the client by reflection, replaces its connections and requests the metadata again.
func guardKafka(e *exporter.Exporter, brokers []string, dial dialFunc) error {
	field := reflect.ValueOf(e).Elem().FieldByName("client")
	client := reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().Interface().(sarama.Client)
	if err := client.RefreshBrokers(nil); err != nil { // the client must not dial while its configuration changes
		return err
	}
	config := &client.Config().Net
	useTLS, tlsConfig := config.TLS.Enable, config.TLS.Config
	config.TLS.Enable, config.TLS.Config = false, nil // the guard must be above TLS
	config.Proxy.Enable = true
	config.Proxy.Dialer = dialFunc(func(network, address string) (net.Conn, error) {
		c, err := dial(network, address)
		if err != nil {
			return nil, err
		}
		if useTLS {
			forBroker := tlsConfig.Clone()
			if forBroker.ServerName == "" {
				forBroker.ServerName, _, _ = net.SplitHostPort(address)
			}
			c = tls.Client(c, forBroker)
		}
		return connguard.NewKafka(c), nil
	})
	if err := client.RefreshBrokers(brokers); err != nil {
		return err
	}
	err := client.RefreshMetadata()
	for _, partial := range []error{sarama.ErrLeaderNotAvailable, sarama.ErrReplicaNotAvailable, sarama.ErrTopicAuthorizationFailed, sarama.ErrClusterAuthorizationFailed} {
		if errors.Is(err, partial) {
			return nil // sarama.NewClient accepts these, too
		}
	}
	return err
}

// filterKafkaBrokers returns the addresses at which no other kind of server responds, or an error
// if none remains. sarama allocates by the first four bytes of the response to its SASL handshake,
// and the first handshake precedes guardKafka.
func filterKafkaBrokers(addresses []string, dial dialFunc) (brokers []string, err error) {
	for _, address := range addresses {
		if wrong := probeKafka(address, dial); wrong != nil {
			err = errors.Join(err, fmt.Errorf("probe %s: %w", address, wrong))
		} else {
			brokers = append(brokers, address)
		}
	}
	if len(brokers) > 0 {
		return brokers, nil
	}
	return nil, err
}

// probeKafka sends an ApiVersions request, which needs no login. It reports only a response that
// is not from Kafka; sarama reports all other failures.
func probeKafka(address string, dial dialFunc) error {
	c, err := dial("tcp", address)
	if err != nil {
		return nil
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(5 * time.Second))
	// The client ID is a line break, so that a server for a text protocol responds at once.
	_, _ = io.WriteString(c, "\x00\x00\x00\x0c"+"\x00\x12\x00\x00"+"\x00\x00\x00\x00"+"\x00\x02\r\n")
	var header [4]byte
	if _, err := io.ReadFull(c, header[:]); err != nil {
		return nil
	}
	return connguard.CheckKafkaLength(header)
}
