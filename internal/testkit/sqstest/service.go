package sqstest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

const (
	// region is the region of every emulator. The emulators accept any credentials.
	region    = "us-east-1"
	accessKey = "test"
	secretKey = "test"
)

// Service is a running emulator.
type Service struct {
	emulator *emulator
	process  *process
	endpoint string
}

// Start starts an emulator, which must be installed: see [Install]. The caller must stop it.
func Start(ctx context.Context, name Name) (*Service, error) {
	e, err := findEmulator(name)
	if err != nil {
		return nil, err
	}
	dir, err := npmDir()
	if err != nil {
		return nil, err
	}
	command := []string{"node", "--no-warnings", e.script}
	switch name {
	case ElasticMQServer:
		dir = filepath.Join(dir, "..", "elasticmq")
		command = []string{"java", "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(os.Getenv(envElasticMQ), "*"), e.script}
	case MotoServer:
		dir = filepath.Join(dir, "..", "moto")
		command = []string{filepath.Join(os.Getenv(envMoto), "bin", "python"), e.script}
	}
	p, endpoint, err := startProcess(ctx, dir, command)
	if err != nil {
		return nil, fmt.Errorf("starting %s: %w", name, err)
	}
	return &Service{emulator: e, process: p, endpoint: endpoint}, nil
}

// Stop ends the emulator and waits for it.
func (s *Service) Stop() error { return s.process.stop() }

// sharedServices are the emulators of this test binary: they live as long as it does.
//
//nolint:gochecknoglobals // one process for all tests of a binary
var sharedServices = map[Name]func() (*Service, error){
	LocalAWSSQS:     sync.OnceValues(func() (*Service, error) { return startShared(LocalAWSSQS) }),
	FauxQS:          sync.OnceValues(func() (*Service, error) { return startShared(FauxQS) }),
	MotoServer:      sync.OnceValues(func() (*Service, error) { return Start(context.Background(), MotoServer) }),
	ElasticMQServer: sync.OnceValues(func() (*Service, error) { return Start(context.Background(), ElasticMQServer) }),
}

func startShared(name Name) (*Service, error) {
	ctx := context.Background() // the emulator outlives the first test
	if err := Install(ctx); err != nil {
		return nil, err
	}
	return Start(ctx, name)
}

// Local returns the shared local-aws-sqs emulator, for tests that manage queues.
func Local(t testing.TB) *Service {
	t.Helper()
	return sharedService(t, LocalAWSSQS)
}

// Faux returns the shared fauxqs emulator, for tests that send and receive messages.
func Faux(t testing.TB) *Service {
	t.Helper()
	return sharedService(t, FauxQS)
}

// envMoto is the variable that holds moto's location, as printed by scripts/moto.sh.
const envMoto = "REDELIVER_TEST_MOTO"

// Moto returns the shared moto emulator, which has no code in common with the other emulators. It skips the test unless
// "make test-full" has installed moto.
func Moto(t testing.TB) *Service {
	t.Helper()
	if os.Getenv(envMoto) == "" {
		t.Skip("needs moto: run make test-full PARTS=emulators")
	}
	return sharedService(t, MotoServer)
}

// envElasticMQ is the directory that scripts/elasticmq.sh prints.
const envElasticMQ = "REDELIVER_TEST_ELASTICMQ"

// ElasticMQ returns ElasticMQ. It skips the test unless "make test-full" has installed it.
func ElasticMQ(t testing.TB) *Service {
	t.Helper()
	if os.Getenv(envElasticMQ) == "" {
		t.Skip("needs ElasticMQ: run make test-full PARTS=emulators")
	}
	return sharedService(t, ElasticMQServer)
}

func sharedService(t testing.TB, name Name) *Service {
	t.Helper()
	testtier.Require(t, testtier.Server)
	s, err := sharedServices[name]()
	if err != nil {
		t.Fatal(err)
	}
	s.showLog(t)
	return s
}

// showLog shows the end of the emulator's log if the test fails.
func (s *Service) showLog(t testing.TB) {
	t.Helper()
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("--- end of the log of %s ---\n%s", s.Name(), s.process.log)
		}
	})
}

// Name returns the emulator's name.
func (s *Service) Name() Name { return s.emulator.name }

// Endpoint is the address, such as "http://127.0.0.1:21234".
func (s *Service) Endpoint() string { return s.endpoint }

// Region is the region that queues are in.
func (s *Service) Region() string { return region }

// Account is the account that queues belong to.
func (s *Service) Account() string { return s.emulator.account }

// Credentials returns dummy credentials for tests that must configure some. The emulators accept any.
func (s *Service) Credentials() (accessKeyID, secretAccessKey string) { return accessKey, secretKey }

// QueueURL is the address of a queue.
func (s *Service) QueueURL(queue string) string { return s.endpoint + "/" + s.Account() + "/" + queue }

// QueueARN is the resource name of a queue.
func (s *Service) QueueARN(queue string) string {
	return "arn:aws:sqs:" + region + ":" + s.Account() + ":" + queue
}

// Config is a configuration of the AWS SDK that reaches the emulator and nothing else.
func (s *Service) Config() aws.Config {
	return aws.Config{
		Region: region, BaseEndpoint: aws.String(s.endpoint),
		Credentials: credentials.NewStaticCredentialsProvider(accessKey, secretKey, ""),
		APIOptions:  s.emulator.apiOptions,
	}
}

// Client returns an AWS SDK client with the workarounds that the emulator needs (see emulator.go).
func (s *Service) Client(t testing.TB, options ...func(*sqs.Options)) *sqs.Client {
	t.Helper()
	return sqs.NewFromConfig(s.Config(), options...)
}
