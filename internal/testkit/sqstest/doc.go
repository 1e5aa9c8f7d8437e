// Package sqstest gives tests an Amazon SQS without an AWS account. It runs four emulators, and package fake covers
// behavior that none of them has.
//
// No emulator is faithful in every respect, so each test chooses its emulator. [Local] (local-aws-sqs) is for the
// control plane: creation, validation, attributes, tags, move tasks. [Faux] (fauxqs) is for the data plane: long polls,
// visibility, receive counts, redrive, the order of FIFO queues. deviations.go lists their differences from AWS, and a
// test proves that each still exists.
//
// [Moto] is an independent check in "make test-full": it is written in Python and comes from conda-forge (scripts/moto.sh).
// [ElasticMQ] is another, which many teams develop against (scripts/elasticmq.sh).
//
// The emulator kumo (v0.33.1) cannot test batches of FIFO messages. It delivers messages without a MessageGroupId, and
// its long polls do not return when a group is unblocked.
//
// An emulator is started once for each test binary, on a free port of 127.0.0.1. It exits when its standard input
// closes, so it ends with the binary even if the binary is killed. All tests of a binary share it, and take their queue
// names from [UniqueName].
//
// local-aws-sqs and fauxqs are npm packages, pinned by npm/package-lock.json. scripts/npm-install.sh installs them
// below npm/node_modules. The first test that needs an emulator runs that script.
//
// This package must not import the packages of the product, because it is used to test them.
//
// Start reading at [Start] in service.go.
package sqstest
