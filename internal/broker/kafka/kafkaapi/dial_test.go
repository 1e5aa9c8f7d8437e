package kafkaapi_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/aws"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testcert"
)

const secret = kafkatest.Password

func token(text string) func(context.Context) (string, error) {
	return func(context.Context) (string, error) { return text, nil }
}

func login(brokers []string, mechanism, password string) kafkaapi.Config {
	return kafkaapi.Config{Brokers: brokers, Mechanism: mechanism, Username: kafkatest.SuperUser, Password: password}
}

func withTLS(cfg kafkaapi.Config, config *tls.Config) kafkaapi.Config {
	cfg.TLS = config
	return cfg
}

// attempt is a configuration, and a part of its error; "" if it connects.
type attempt struct {
	cfg         kafkaapi.Config
	want        string
	credentials bool
}

func try(t *testing.T, attempts map[string]attempt) {
	t.Helper()
	for name, a := range attempts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client, err := kafkaapi.Dial(t.Context(), a.cfg)
			if err == nil {
				defer client.Close()
				// Only a super user may do this, so the login has counted.
				_, err = kadm.NewClient(client).DescribeUserSCRAMs(t.Context(), kafkatest.SuperUser)
			}
			if (err == nil) != (a.want == "") || err != nil && !strings.Contains(err.Error(), a.want) {
				t.Fatalf("got %v, want %q", err, a.want)
			}
			if err != nil && (strings.Contains(err.Error(), secret) || kafkaapi.IsCredentials(err) != a.credentials) {
				t.Errorf("the error has the secret, or IsCredentials is not %t: %v", a.credentials, err)
			}
		})
	}
}

func TestSASL(t *testing.T) {
	t.Parallel()
	c := kafkatest.Shared(t)
	open, sasl := c.Addresses(kafkatest.Plaintext), c.Addresses(kafkatest.SASL)
	bearer := func(token func(context.Context) (string, error)) kafkaapi.Config {
		return kafkaapi.Config{Brokers: sasl, Mechanism: kafkaapi.OAuthBearer, Token: token}
	}
	noToken := func(context.Context) (string, error) { return "", errors.New("the issuer is down") }
	const refused = "check the credentials"
	try(t, map[string]attempt{
		"none":               {cfg: c.Config()},
		"PLAINTEXT://":       {cfg: kafkaapi.Config{Brokers: []string{"PLAINTEXT://" + open[0]}}},
		"PLAIN":              {cfg: login(sasl, kafkaapi.Plain, secret)},
		"SCRAM-SHA-256":      {cfg: login(sasl, kafkaapi.ScramSHA256, secret)},
		"SCRAM-SHA-512":      {cfg: login(sasl, "scram-sha-512", secret)},
		"OAUTHBEARER":        {cfg: bearer(token(kafkatest.Token(kafkatest.SuperUser, time.Hour)))},
		"wrong PLAIN":        {login(sasl, kafkaapi.Plain, secret+"x"), refused, true},
		"wrong SCRAM":        {login(sasl, kafkaapi.ScramSHA512, secret+"x"), refused, true},
		"wrong token":        {bearer(token(secret)), refused, true},
		"no token":           {bearer(noToken), "the issuer is down", false},
		"SASL is missing":    {kafkaapi.Config{Brokers: sasl}, "set the SASL mechanism", false},
		"SASL is not in use": {login(open, kafkaapi.Plain, secret), "does not use SASL", true},
		"TLS is not in use":  {withTLS(c.Config(), &tls.Config{MinVersion: tls.VersionTLS12}), "turn TLS off", false},
	})
}

func TestTLS(t *testing.T) {
	t.Parallel()
	pair := testcert.New(t)
	// One node serves both cases: only its listener without SASL demands a certificate.
	c := kafkatest.New(t, kafkatest.Options{
		TLS: &pair, MutualTLS: true, Properties: map[string]string{"listener.name.sasl_ssl.ssl.client.auth": "none"},
	})
	mutual := kafkaapi.Config{Brokers: c.Addresses(kafkatest.TLS)}
	scram := login(c.Addresses(kafkatest.SASLTLS), kafkaapi.ScramSHA512, secret)
	named := login([]string{"SASL_SSL://" + scram.Brokers[0]}, kafkaapi.ScramSHA512, secret)
	trusting := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: pair.Client.RootCAs}
	stranger := trusting.Clone()
	stranger.Certificates = testcert.New(t).Client.Certificates
	iam := kafkaapi.Config{Brokers: scram.Brokers, TLS: trusting, Mechanism: kafkaapi.MSKIAM}
	iam.AWS = func(context.Context) (aws.Auth, error) { return aws.Auth{AccessKey: "id", SecretKey: secret}, nil }
	try(t, map[string]attempt{
		"with SCRAM":          {cfg: withTLS(scram, trusting)},
		"SASL_SSL://":         {cfg: withTLS(named, trusting)},
		"SASL_SSL:// alone":   {named, "CA certificate", false},
		"mutual":              {cfg: withTLS(mutual, pair.Client)},
		"TLS is missing":      {scram, "turn TLS on", false},
		"unknown CA":          {withTLS(scram, testcert.New(t).Client), "CA certificate", false},
		"no certificate":      {withTLS(mutual, trusting), "client certificate", false},
		"unknown certificate": {withTLS(mutual, stranger), "client certificate", false},
		"IAM is not enabled":  {iam, "does not accept AWS_MSK_IAM", true},
		"IAM implies TLS":     {withTLS(iam, nil), "CA certificate", false},
	})
}

// silent returns a listener that never answers.
func silent(t *testing.T) net.Listener {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func TestAddresses(t *testing.T) {
	t.Parallel()
	c := kafkatest.Shared(t)
	broker, down := c.Addresses(kafkatest.Plaintext)[0], silent(t)
	_ = down.Close()
	// via reaches the broker by another name. It dials the advertised addresses at target.
	via := func(target string) kafkaapi.Config {
		const name = "bootstrap.invalid:9092"
		return kafkaapi.Config{Brokers: []string{name}, Options: []kgo.Opt{
			kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
				switch {
				case address == name:
					address = broker
				case target != "":
					address = target
				}
				return new(net.Dialer).DialContext(ctx, network, address)
			}),
		}}
	}
	try(t, map[string]attempt{
		"down":                {kafkaapi.Config{Brokers: []string{down.Addr().String()}}, "check the host and port", false},
		"one is down":         {cfg: kafkaapi.Config{Brokers: []string{down.Addr().String(), broker}}},
		"another name":        {cfg: via("")},
		"advertised, is down": {via(down.Addr().String()), "advertised.listeners", false},
	})
}

func TestSilentBrokers(t *testing.T) {
	t.Parallel()
	brokers := []string{silent(t).Addr().String(), silent(t).Addr().String()}
	all := slices.Concat(brokers, kafkatest.Shared(t).Addresses(kafkatest.Plaintext))

	// Each silent broker would take ten seconds.
	ctx, cancel := context.WithTimeout(t.Context(), 9*time.Second)
	defer cancel()
	client, err := kafkaapi.Dial(ctx, kafkaapi.Config{Brokers: all})
	if err != nil {
		t.Fatal(err)
	}
	client.Close()

	short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	_, err = kafkaapi.Dial(short, kafkaapi.Config{Brokers: brokers}, kgo.ConsumerGroup("group"), kgo.ConsumeTopics("topic"))
	if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
		t.Errorf("Dial did not end with its context: %v, %v", err, ctx.Err())
	}
}

func TestClassification(t *testing.T) {
	t.Parallel()
	c := kafkatest.Shared(t)
	name := c.Name(t)
	client, err := kafkaapi.Dial(t.Context(), c.User(t, kafkatest.TopicACL(name, kadm.OpDescribe)))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	adm := kadm.NewClient(client)
	topics, err := adm.ListTopics(t.Context(), name)
	if err = errors.Join(err, topics.Error()); !kafkaapi.IsMissing(err) || kafkaapi.IsDenied(err) {
		t.Errorf("a missing topic: %v", err)
	}
	topics, err = adm.ListTopics(t.Context(), name+"-other")
	if err = errors.Join(err, topics.Error()); !kafkaapi.IsDenied(err) || kafkaapi.IsMissing(err) {
		t.Errorf("a denied topic: %v", err)
	}
	if _, err = adm.FetchOffsets(t.Context(), name); !kafkaapi.IsDenied(err) {
		t.Errorf("a denied group: %v", err)
	}
	if _, err = adm.DescribeGroups(t.Context(), name); !kafkaapi.IsDenied(err) {
		t.Errorf("a denied group, in a request to several brokers: %v", err)
	}
}

// The race detector fails this test if clients read the shared option at once.
func TestClientsShareACompressionOption(t *testing.T) {
	t.Parallel()
	cfg := kafkatest.Shared(t).Config()
	cfg.Options = []kgo.Opt{kgo.ProducerBatchCompression(kgo.Lz4Compression())}
	var clients sync.WaitGroup
	for range 8 {
		clients.Go(func() {
			client, err := kafkaapi.Dial(t.Context(), cfg)
			if err != nil {
				t.Error(err)
				return
			}
			client.Close()
		})
	}
	clients.Wait()
}
