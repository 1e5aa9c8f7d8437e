package kafkaapi_test

import (
	"crypto/tls"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
)

func TestInvalidConfig(t *testing.T) {
	t.Parallel()
	one := []string{"127.0.0.1:9092"}
	for _, c := range []struct {
		cfg  kafkaapi.Config
		want string
	}{
		{kafkaapi.Config{}, "no Kafka broker"},
		{kafkaapi.Config{Brokers: []string{"a", "kafka://user:" + secret + "@b:9092"}}, "broker 2 is invalid"},
		{kafkaapi.Config{Brokers: []string{"user:" + secret}}, "broker 1 is invalid"},
		{kafkaapi.Config{Brokers: []string{"SASL_SSL://user:" + secret + "@b:9092"}}, "broker 1 is invalid"},
		{kafkaapi.Config{Brokers: []string{"a:70000"}}, "broker 1 is invalid"},
		{kafkaapi.Config{Brokers: []string{"a,b"}}, "broker 1 is invalid"},
		{kafkaapi.Config{Brokers: one, Mechanism: secret}, "use one of PLAIN"},
		{kafkaapi.Config{Brokers: one, Password: secret}, "set the SASL mechanism to SCRAM"},
		{kafkaapi.Config{Brokers: one, Token: token(secret)}, "set the SASL mechanism to OAUTHBEARER"},
		{login(one, kafkaapi.Plain, ""), "needs a username and a password"},
		{kafkaapi.Config{Brokers: one, Mechanism: kafkaapi.OAuthBearer}, "needs a token"},
		{kafkaapi.Config{Brokers: one, Mechanism: kafkaapi.MSKIAM}, "needs AWS credentials"},
	} {
		_, err := c.cfg.Opts()
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), secret) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

func TestAddressMayNameItsProtocol(t *testing.T) {
	t.Parallel()
	for scheme, secure := range map[string]bool{
		"": false, "PLAINTEXT://": false, "SASL_PLAINTEXT://": false, "ssl://": true, "SASL_SSL://": true,
	} {
		opts, err := kafkaapi.Config{Brokers: []string{scheme + "127.0.0.1:9093"}}.Opts()
		if err != nil {
			t.Fatal(err)
		}
		client, err := kgo.NewClient(opts...) // it does not connect
		if err != nil {
			t.Fatal(err)
		}
		seeds, settings := client.OptValue(kgo.SeedBrokers).([]string), client.OptValue(kgo.DialTLSConfig).(*tls.Config)
		if seeds[0] != "127.0.0.1:9093" || (settings != nil) != secure {
			t.Errorf("%q gives %v with TLS %v", scheme, seeds, settings)
		}
		client.Close()
	}
}

// FuzzAddress checks that franz-go takes each address that we take, and that none holds credentials.
func FuzzAddress(f *testing.F) {
	for _, seed := range []string{"a", "a:1", "[::1]:9092", "[::1]", "::1", "u:p@a:1", "a:", ":1", "[a]:1", "SSL://a:1"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, address string) {
		opts, err := kafkaapi.Config{Brokers: []string{address}}.Opts()
		if err != nil {
			return
		}
		if err := kgo.ValidateOpts(opts...); err != nil || strings.ContainsAny(address, "@ ") {
			t.Errorf("%q is accepted: %v", address, err)
		}
	})
}
