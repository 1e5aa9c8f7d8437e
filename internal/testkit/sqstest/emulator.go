package sqstest

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/aws/smithy-go/middleware"
)

// Name is the name of an emulator.
type Name string

// The emulators.
const (
	LocalAWSSQS     Name = "local-aws-sqs"
	FauxQS          Name = "fauxqs"
	MotoServer      Name = "moto"
	ElasticMQServer Name = "elasticmq"
)

// emulator describes how to run an emulator.
type emulator struct {
	name Name
	// account is the AWS account id of its queues.
	account string
	// script is its program: below npm/, moto/ or elasticmq/ of this package.
	script string
	// apiOptions adapt the SDK requests that the emulator does not understand.
	apiOptions []func(*middleware.Stack) error
}

// emulators returns every supported emulator.
func emulators() []*emulator {
	return []*emulator{
		{
			name: LocalAWSSQS, account: "000000000000", script: "local.mjs",
			apiOptions: []func(*middleware.Stack) error{addLegacyAttributeNames},
		},
		{name: FauxQS, account: "000000000000", script: "faux.mjs"},
		{name: MotoServer, account: "123456789012", script: "serve.py"},
		{name: ElasticMQServer, account: "000000000000", script: "Serve.java"},
	}
}

func findEmulator(name Name) (*emulator, error) {
	for _, e := range emulators() {
		if e.name == name {
			return e, nil
		}
	}
	return nil, fmt.Errorf("there is no emulator %q", name)
}

// addLegacyAttributeNames also requests system attributes through the deprecated AttributeNames, the only such
// parameter that local-aws-sqs supports.
func addLegacyAttributeNames(stack *middleware.Stack) error {
	return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("askTheOldWay",
		func(ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler) (middleware.InitializeOutput, middleware.Metadata, error) {
			if receive, ok := in.Parameters.(*sqs.ReceiveMessageInput); ok {
				request := *receive
				request.AttributeNames = []types.QueueAttributeName{types.QueueAttributeNameAll} //nolint:staticcheck // deliberate
				in.Parameters = &request
			}
			return next.HandleInitialize(ctx, in)
		}), middleware.Before)
}
