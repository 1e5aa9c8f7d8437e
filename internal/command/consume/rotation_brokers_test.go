package consume

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	goredis "github.com/redis/go-redis/v9"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testcert"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/secrets"
)

var rotations = map[string]func(*testing.T, volume, spec) rotation{
	"rabbitmq/password": rabbitMQPassword, "rabbitmq/token": rabbitMQToken, "rabbitmq/tls": rabbitMQTLS,
	"nats/password": natsPassword, "nats/token": natsToken, "nats/nkey": natsNKey, "nats/credentials": natsCredentials,
	"nats/tls":       natsTLS,
	"redis/password": redisPassword, "redis/cluster": redisCluster, "redis/sentinel": redisSentinel, "redis/tls": redisTLS,
	"kafka/scram": kafkaSCRAM, "kafka/token": kafkaToken, "kafka/tls": kafkaTLS,
	"sqs/shared file": sqsSharedFile,
}

const tokenLifetime = 15 * time.Second

// usePublisher replaces the topic's publisher.
func usePublisher[C any](t *testing.T, r *rotation, open func(context.Context, C) (redeliver.Publisher, error), cfg C) {
	t.Helper()
	if r.publisher != nil {
		_ = r.publisher.Close()
	}
	var err error
	r.publisher, err = open(t.Context(), cfg)
	testkit.Must(t, err)
}

// useCertificates gives the clients the first pair as their CA and certificate, and the next one at the renewal.
func (r *rotation) useCertificates(v volume, first, next testcert.Pair) *tls.Config {
	cert, key := v.write("cert", first.Cert), v.write("key", first.Key)
	r.flags += fmt.Sprintf(" --ca-cert %s --client-cert %[1]s --client-key %s", cert, key)
	r.renew = func() {
		v.write("cert", next.Cert)
		time.Sleep(time.Second) // the key follows later
		v.write("key", next.Key)
	}
	cfg, err := secrets.LoadTLS(cert, cert, key)
	testkit.Must(v.t, err)
	return cfg
}

// overwrite puts the next pair into the files of a server's pair.
func overwrite(t *testing.T, files, next testcert.Pair) {
	t.Helper()
	testkit.Must(t, os.WriteFile(files.CertFile, []byte(next.Cert), 0o600))
	testkit.Must(t, os.WriteFile(files.KeyFile, []byte(next.Key), 0o600))
}

func rabbitMQEnv(management, amqp string) []string {
	return []string{"REDELIVER_RABBITMQ_ENDPOINTS=" + management, "REDELIVER_RABBITMQ_AMQP_ENDPOINTS=" + amqp}
}

func rabbitMQLogin(user, file string) func(context.Context) (rabbitmq.Credentials, error) {
	read := secrets.File(file)
	return func(context.Context) (rabbitmq.Credentials, error) {
		password, err := read()
		return rabbitmq.Credentials{User: user, Password: password}, err
	}
}

// rabbitMQAcks reads the work queue's count of acks. The count lags, so it never includes an ack in transit.
func rabbitMQAcks(t *testing.T, b *rmqtest.Broker, m redeliver.Manifest) func() int {
	t.Helper()
	path := "/api/queues/" + url.PathEscape(m.VHost()) + "/" + topology.ManifestOf(m).WorkQueue.Name

	return func() int {
		var queue struct {
			Stats struct{ Ack int } `json:"message_stats"`
		}
		_, body := rmqtest.Request(t, b, http.MethodGet, path, nil)
		testkit.Must(t, json.Unmarshal(body, &queue))
		return queue.Stats.Ack
	}
}

func rabbitMQPassword(t *testing.T, v volume, s spec) rotation {
	t.Helper()
	b := rmqtest.Shared(t)
	r := rotation{topic: onNode(t, b, s), countsReconnects: true}
	r.acked = rabbitMQAcks(t, b, r.manifest)
	proxy, next := tcpproxy.New(t, b.Address(), nil), rand.Text()
	user, password := rmqtest.User(t, b, r.manifest.VHost(), ".*", ".*", ".*", "monitoring")
	file, address := v.write("password", password), "amqp://"+proxy.Address()
	r.env, r.flags = rabbitMQEnv(b.ManagementURL(), address), "--username "+user+" --password-file "+file
	usePublisher(t, &r, rabbitmq.OpenPublisher,
		rabbitmq.Config{URL: address, Credentials: rabbitMQLogin(user, file), Manifest: r.manifest})
	r.revoke = func() {
		rmqtest.Request(t, b, http.MethodPut, "/api/users/"+user, map[string]string{"password": next, "tags": "monitoring"})
		proxy.Cut()
	}
	r.renew = func() { v.write("password", next) }
	return r
}

func rabbitMQToken(t *testing.T, v volume, s spec) rotation {
	t.Helper()
	issuer := rmqtest.NewIssuer(t)
	b := rmqtest.Dedicated(t, issuer.Options())
	r := rotation{topic: onNode(t, b, s), lifetime: tokenLifetime}
	r.renew = func() {
		v.write("token", issuer.Token("service", time.Now().Add(tokenLifetime),
			"tag:monitoring", "configure:*/*", "write:*/*/*", "read:*/*/*"))
	}
	r.renew()
	address := "amqp://" + b.Address()
	r.env, r.flags = rabbitMQEnv(b.ManagementURL(), address), "--token-file "+v.path("token")
	usePublisher(t, &r, rabbitmq.OpenPublisher,
		rabbitmq.Config{URL: address, Credentials: rabbitMQLogin("", v.path("token")), Manifest: r.manifest})
	return r
}

// rabbitMQTLS ends TLS in proxies, as a load balancer does.
func rabbitMQTLS(t *testing.T, v volume, s spec) rotation {
	t.Helper()
	b, first, next := rmqtest.Shared(t), testcert.New(t), testcert.New(t)
	r := rotation{topic: onNode(t, b, s), countsReconnects: true}
	r.acked = rabbitMQAcks(t, b, r.manifest)
	var current atomic.Pointer[testcert.Pair]
	current.Store(&first)
	front := func(target string) *tcpproxy.Proxy {
		listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
		testkit.Must(t, err)
		t.Cleanup(func() { _ = listener.Close() })
		go func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				pair := current.Load().Client
				go relay(t.Context(), target, tls.Server(conn, &tls.Config{
					Certificates: pair.Certificates, ClientCAs: pair.RootCAs, ClientAuth: tls.RequireAndVerifyClientCert,
				}))
			}
		}()
		return tcpproxy.New(t, listener.Addr().String(), nil)
	}
	management, amqp := front(strings.TrimPrefix(b.ManagementURL(), "http://")), front(b.Address())
	address, file := "amqps://"+amqp.Address(), v.write("password", b.Password())
	r.env = rabbitMQEnv("https://"+management.Address(), address)
	r.flags = "--username " + b.Username() + " --password-file " + file
	usePublisher(t, &r, rabbitmq.OpenPublisher, rabbitmq.Config{
		URL: address, Credentials: rabbitMQLogin(b.Username(), file), TLS: r.useCertificates(v, first, next),
		Manifest: r.manifest,
	})
	r.revoke = func() { current.Store(&next); management.Cut(); amqp.Cut() }
	return r
}

func relay(ctx context.Context, target string, client net.Conn) {
	defer client.Close()
	server, err := new(net.Dialer).DialContext(ctx, "tcp", target)
	if err != nil {
		return
	}
	go func() { _, _ = io.Copy(server, client); _ = server.Close() }()
	_, _ = io.Copy(client, server)
}

// natsWith starts a server with a configuration, and connects with settings. reload gives the server another one.
func natsWith(t *testing.T, v volume, s spec, config string, settings map[string]string,
) (r rotation, server *natstest.Server, reload func(config string)) {
	t.Helper()
	// An included path is relative to the server's directory.
	include := fmt.Sprintf("include %q", strings.Repeat("../", 16)+v.write("server.conf", config))
	server = natstest.New(t, natstest.Options{NoUsers: true, Config: include})
	settings["url"] = server.Address()
	for name, value := range settings {
		r.env = append(r.env, natsadmin.EnvName(name)+"="+value)
	}
	cfg, err := natsadmin.Settings{Given: settings, Getenv: func(string) string { return "" }}.Read()
	testkit.Must(t, err)
	dial := func() *natsapi.Conn {
		conn, err := natsapi.Dial(t.Context(), cfg)
		testkit.Must(t, err)
		return conn
	}
	orders := natstopology.Spec{
		Names: topology.Names{Topic: "orders"}, DeadLetterQueue: "orders-dlq", Retry: s.retry(delay),
	}
	conn := dial()
	defer conn.Close()
	testkit.Must(t, natsadmin.Apply(t.Context(), conn, natstopology.FailureQueue{Name: "orders-dlq"}.Queue()))
	testkit.Must(t, natsadmin.Apply(t.Context(), conn, orders.Queue()))
	doc, err := orders.Manifest()
	testkit.Must(t, err)
	r.manifest = parse(t, doc)
	r.left = func() int {
		conn := dial()
		defer conn.Close()
		js, err := jetstream.New(conn.Conn)
		testkit.Must(t, err)
		stream, err := js.Stream(t.Context(), "orders")
		testkit.Must(t, err)
		return int(stream.CachedInfo().State.Msgs)
	}
	usePublisher(t, &r, nats.OpenPublisher,
		nats.Config{URL: cfg.URL, TLS: cfg.TLS, Options: cfg.Options, Manifest: r.manifest})
	return r, server, func(config string) {
		v.write("server.conf", config)
		_, err := server.SetUser(t.Context(), "unused", "{}") // it reloads the configuration
		testkit.Must(t, err)
	}
}

// natsSecret rotates the file of a setting. newSecret returns a secret, and the server's authorization for it.
func natsSecret(t *testing.T, v volume, s spec, settings map[string]string, name string,
	newSecret func() (secret, authorization string),
) rotation {
	t.Helper()
	const format = "authorization { timeout: 60, %s }"
	secret, authorization := newSecret()
	settings[name] = v.write("secret", secret)
	r, _, reload := natsWith(t, v, s, fmt.Sprintf(format, authorization), settings)
	secret, authorization = newSecret()
	r.countsTransit = true
	r.revoke, r.renew = func() { reload(fmt.Sprintf(format, authorization)) }, func() { v.write("secret", secret) }
	return r
}

func natsPassword(t *testing.T, v volume, s spec) rotation {
	t.Helper()
	return natsSecret(t, v, s, map[string]string{"username": "service"}, "password_file", func() (string, string) {
		password := "p" + rand.Text()
		return password, fmt.Sprintf("users: [{user: service, password: %q}]", password)
	})
}

func natsToken(t *testing.T, v volume, s spec) rotation {
	t.Helper()
	return natsSecret(t, v, s, map[string]string{}, "token_file", func() (string, string) {
		token := "t" + rand.Text()
		return token, fmt.Sprintf("token: %q", token)
	})
}

func natsNKey(t *testing.T, v volume, s spec) rotation {
	t.Helper()
	return natsSecret(t, v, s, map[string]string{}, "nkey_seed_file", func() (string, string) {
		key := natstest.NewUserKey(t)
		return key.Seed, fmt.Sprintf("users: [{nkey: %q}]", key.Public)
	})
}

func natsCredentials(t *testing.T, v volume, s spec) rotation {
	t.Helper()
	operator := natstest.NewOperator(t)
	renew := func() { v.write("user.creds", operator.Credentials(t, natstest.NewUserKey(t), tokenLifetime)) }
	renew()
	r, server, _ := natsWith(t, v, s, operator.Config, map[string]string{"credentials": v.path("user.creds")})
	usePublisher(t, &r, nats.OpenPublisher, nats.Config{
		URL: server.Address(), Options: []natsgo.Option{natsgo.UserCredentials(v.path("user.creds"))}, Manifest: r.manifest,
	})
	r.renew, r.lifetime = renew, tokenLifetime
	return r
}

func natsTLS(t *testing.T, v volume, s spec) rotation {
	t.Helper()
	first, next := testcert.New(t), testcert.New(t)
	var certificates rotation
	certificates.useCertificates(v, first, next)
	r, server, _ := natsWith(t, v, s,
		fmt.Sprintf("tls { cert_file: %q, key_file: %q, ca_file: %[1]q, verify: true, timeout: 60 }",
			first.CertFile, first.KeyFile),
		map[string]string{"ca_cert": v.path("cert"), "client_cert": v.path("cert"), "client_key": v.path("key")})
	r.countsTransit = true
	r.renew, r.revoke = certificates.renew, func() {
		overwrite(t, first, next)
		testkit.Must(t, server.Stop(0))
		testkit.Must(t, server.Restart(t.Context(), 0))
	}
	return r
}

const nextRedisPassword = "hunter2"

// redisUser rotates the password of an ACL user.
func redisUser(t *testing.T, v volume, s spec, server *redistest.Server, url string) rotation {
	t.Helper()
	r := rotation{topic: onServer(t, server, s), cutsPublish: true}
	_, err := server.SetUser(t.Context(), "service", "~* &* +@all")
	testkit.Must(t, err)
	file := v.write("password", server.Password())
	r.env, r.flags = []string{"REDELIVER_REDIS_URL=" + url}, "--username service --password-file "+file
	password := secrets.File(file)
	usePublisher(t, &r, redis.OpenPublisher, redis.Config{
		URL: url, Manifest: r.manifest, CredentialsFunc: func(context.Context) (redis.Credentials, error) {
			text, err := password()
			return redis.Credentials{Username: "service", Password: text, SentinelPassword: text}, err
		},
	})
	r.revoke = func() {
		client := server.Client()
		defer client.Close()
		testkit.Must(t, client.ACLSetUser(t.Context(), "service", "resetpass", ">"+nextRedisPassword).Err())
		testkit.Must(t, client.ClientKillByFilter(t.Context(), "user", "service").Err())
	}
	r.renew = func() { v.write("password", nextRedisPassword) }
	return r
}

func redisPassword(t *testing.T, v volume, s spec) rotation {
	t.Helper()
	server := redistest.New(t, redistest.Options{})
	return redisUser(t, v, s, server, "redis://"+server.Address())
}

func redisCluster(t *testing.T, v volume, s spec) rotation {
	t.Helper()
	server := redistest.New(t, redistest.Options{Cluster: true})
	return redisUser(t, v, s, server, "redis://"+server.Address())
}

func redisSentinel(t *testing.T, v volume, s spec) rotation {
	t.Helper()
	server := redistest.New(t, redistest.Options{})
	server.NewReplica(t, redistest.Options{})
	address, _ := server.NewSentinel(t, server.Password())
	r := redisUser(t, v, s, server, "redis+sentinel://"+address+"/"+redistest.MasterName)
	r.env = append(r.env, "REDELIVER_REDIS_SENTINEL_PASSWORD_FILE="+v.path("password"))
	revoke := r.revoke
	r.revoke = func() {
		client := goredis.NewClient(&goredis.Options{Addr: address, Password: server.Password()})
		defer client.Close()
		testkit.Must(t, client.ACLSetUser(t.Context(), "default", "resetpass", ">"+nextRedisPassword).Err())
		testkit.Must(t, client.ClientKillByFilter(t.Context(), "user", "default").Err())
		revoke()
	}
	return r
}

func redisTLS(t *testing.T, v volume, s spec) rotation {
	t.Helper()
	first, next := testcert.New(t), testcert.New(t)
	server := redistest.New(t, redistest.Options{TLS: &first})
	r := rotation{topic: onServer(t, server, s), cutsPublish: true}
	url := "rediss://default:" + server.Password() + "@" + server.TLSAddress()
	r.env = []string{"REDELIVER_REDIS_URL=" + url}
	usePublisher(t, &r, redis.OpenPublisher,
		redis.Config{URL: url, TLS: r.useCertificates(v, first, next), Manifest: r.manifest})
	r.revoke = func() {
		client := server.Client()
		defer client.Close()
		testkit.Must(t, client.Do(t.Context(), "config", "set",
			"tls-cert-file", next.CertFile, "tls-key-file", next.KeyFile, "tls-ca-cert-file", next.CertFile).Err())
		testkit.Must(t, client.ClientKillByFilter(t.Context(), "type", "normal").Err())
	}
	return r
}

// kafkaWith starts a cluster on which every login lasts for three seconds.
func kafkaWith(t *testing.T, s spec, pair *testcert.Pair, listener kafkatest.Listener,
) (r rotation, cluster *kafkatest.Cluster, cfg kafka.Config) {
	t.Helper()
	cluster = kafkatest.New(t, kafkatest.Options{
		TLS: pair, MutualTLS: pair != nil, Properties: map[string]string{"connections.max.reauth.ms": "3000"},
	})
	r.topic = onCluster(t, cluster, s)
	r.env = []string{"REDELIVER_KAFKA_BROKERS=" + cluster.Addresses(listener)[0]}
	return r, cluster, kafka.Config{Brokers: cluster.Addresses(listener), Manifest: r.manifest}
}

func kafkaSCRAM(t *testing.T, v volume, s spec) rotation {
	t.Helper()
	r, cluster, cfg := kafkaWith(t, s, nil, kafkatest.SASL)
	file, next := v.write("password", kafkatest.Password), rand.Text()
	r.repeats = true
	r.env = append(r.env, "REDELIVER_KAFKA_SASL_MECHANISM="+kafkaapi.ScramSHA512,
		"REDELIVER_KAFKA_USERNAME="+kafkatest.SuperUser, "REDELIVER_KAFKA_PASSWORD_FILE="+file)
	password := secrets.File(file)
	cfg.SASL = kafka.SASL{Mechanism: kafkaapi.ScramSHA512, Credentials: func(context.Context) (string, string, error) {
		text, err := password()
		return kafkatest.SuperUser, text, err
	}}
	usePublisher(t, &r, kafka.OpenPublisher, cfg)
	r.revoke = func() {
		_, admin := cluster.Admin(t)
		responses, err := admin.AlterUserSCRAMs(t.Context(), nil,
			[]kadm.UpsertSCRAM{{User: kafkatest.SuperUser, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: next}})
		testkit.Must(t, err)
		testkit.Must(t, responses.Error())
		time.Sleep(3 * time.Second)
	}
	r.renew = func() { v.write("password", next) }
	return r
}

func kafkaToken(t *testing.T, v volume, s spec) rotation {
	t.Helper()
	r, _, cfg := kafkaWith(t, s, nil, kafkatest.SASL)
	r.lifetime, r.renew = tokenLifetime, func() {
		v.write("token", kafkatest.Token(kafkatest.SuperUser, tokenLifetime)+"\n")
	}
	r.renew()
	r.env = append(r.env, "REDELIVER_KAFKA_SASL_MECHANISM="+kafkaapi.OAuthBearer,
		"REDELIVER_KAFKA_SASL_EXTENSIONS=logicalCluster=lkc-1,identityPoolId=pool-2")
	r.flags = "--token-file " + v.path("token")
	token := secrets.File(v.path("token"))
	cfg.SASL = kafka.SASL{Mechanism: kafkaapi.OAuthBearer, Token: func(context.Context) (string, error) { return token() }}
	usePublisher(t, &r, kafka.OpenPublisher, cfg)
	return r
}

func kafkaTLS(t *testing.T, v volume, s spec) rotation {
	t.Helper()
	first, next := testcert.New(t), testcert.New(t)
	r, cluster, cfg := kafkaWith(t, s, &first, kafkatest.TLS)
	cfg.TLS = r.useCertificates(v, first, next)
	r.repeats = true // the only node restarts
	usePublisher(t, &r, kafka.OpenPublisher, cfg)
	r.revoke = func() {
		_, admin := cluster.Admin(t)
		const prefix = "listener.name.ssl.ssl."
		responses, err := admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{
			{Name: prefix + "keystore.key", Value: &next.Key},
			{Name: prefix + "keystore.certificate.chain", Value: &next.Cert},
			{Name: prefix + "truststore.certificates", Value: &next.Cert},
		}, 1)
		testkit.Must(t, err)
		testkit.Must(t, responses[0].Err)
		testkit.Must(t, cluster.Stop(1))
		testkit.Must(t, cluster.Restart(t.Context(), 1))
	}
	return r
}

// sqsSharedFile puts a check of the access key in front of the emulator.
func sqsSharedFile(t *testing.T, v volume, s spec) rotation {
	t.Helper()
	r := rotation{topic: onSQS(t, s)}
	var current atomic.Value
	current.Store("FIRST")
	target, err := url.Parse(topology.ManifestOf(r.manifest).WorkQueue.URL)
	testkit.Must(t, err)
	service := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: target.Scheme, Host: target.Host})
	service.ErrorLog = log.New(io.Discard, "", 0)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.Header.Get("Authorization"), fmt.Sprint("Credential=", current.Load(), "/")) {
			service.ServeHTTP(w, r)
			return
		}
		http.Error(w, `{"__type":"com.amazon.coral.service#ExpiredTokenException","message":"expired"}`, http.StatusForbidden)
	}))
	t.Cleanup(front.Close)
	write := func(key string) string {
		return v.write("credentials", "[default]\naws_access_key_id = "+key+"\naws_secret_access_key = test\n")
	}
	r.env = []string{
		"AWS_SHARED_CREDENTIALS_FILE=" + write("FIRST"), "AWS_CONFIG_FILE=" + v.path("none"),
		"AWS_EC2_METADATA_DISABLED=true",
		"AWS_ENDPOINT_URL=" + front.URL, "AWS_ENDPOINT_URL_SQS=" + front.URL, "AWS_ENDPOINT_URL_STS=" + front.URL,
	}
	r.flags = "--endpoint " + front.URL
	r.revoke, r.renew = func() { current.Store("NEXT") }, func() { write("NEXT") }
	return r
}
