package main

import (
	"context"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	m.Run()
}

func TestTheAWSCheckLeavesNoQueueOnAnEmulator(t *testing.T) {
	testtier.Full(t) // it builds the provider twice, and make demo-sqs has the same steps
	service := sqstest.Faux(t)
	for _, variable := range emulatorEnv(service) {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	t.Setenv("GOWORK", "off") // as in make check-aws
	t.Chdir("../..")
	countQueues := func() int {
		list, err := service.Client(t).ListQueues(t.Context(), &sqs.ListQueuesInput{})
		testkit.Must(t, err)
		return len(list.QueueUrls)
	}
	if err := runOnAWS(t.Context()); err != nil || countQueues() > 0 {
		t.Fatalf("%d queues are left: %v", countQueues(), err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- runOnAWS(ctx) }()
	testkit.WaitFor(t, func() (bool, string) { return countQueues() == 2, "the queues are missing" })
	interrupt()
	if err := <-ended; err == nil || countQueues() > 0 {
		t.Errorf("%d queues are left after an interrupt: %v", countQueues(), err)
	}
}
