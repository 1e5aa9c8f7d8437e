// Package consumer is the engine behind the public packages redeliver/rabbitmq and its siblings. It takes deliveries
// from a transport, passes them to a handler, and settles them as the topic's manifest says.
//
// Two pure parts make the decisions. [intake] decides which message runs next and how many the broker may deliver, and
// [Policy.Decide] decides how an outcome is settled. The other files execute those decisions:
//
//	transport.go   what the engine needs from a broker; a folder for each broker, and memory/, implement it
//	leases/        the unsettled deliveries of a session on NATS or Redis
//	intake*.go     the order of handler calls, the prefetch, outages, and messages that may crash the process
//	scheduler*.go  the intake's lock, timers and idle workers; the other files reach the intake only by its methods
//	policy.go      the manifest and the configuration, as the decisions need them
//	decide.go      outcome -> action, under every strategy
//	deferral.go    short deferrals, which wait in the consumer if the broker would count them
//	engine.go      the Consumer: bind, run, close
//	shards.go      several engines for the queues of one topic
//	follow*.go     new versions of a manifest: another policy, other engines, or a pause
//	pause*.go      the application's pause, and the operator's
//	batch_host.go  the clock, the timeout and the limits for a batch handler
//	batches*.go    deliveries that another program receives, handled under its deadline
//	serve.go       sessions: receive, lose, reconnect
//	task.go        a delivery in the engine, and its session
//	work.go        workers, and the call of the handler
//	settle.go      from an action to the broker
//	flush.go       settling finished messages before and after one that may crash the process
//	copy.go        the headers of a copy: a message that is republished to a hold, dead-letter or parked queue
//	hold.go        deliveries that wait for a delay
//	shed.go        retries that wait without their messages
//	budget.go      the memory that the topics of a process share
//	migration.go   requeuing waiting deliveries while their queue is recreated
//	lanes.go       sequenced topics: one message of a key at a time
//	key_*.go       Config.KeyLimit: a few messages of a key at a time
//	health.go      what is wrong, in words for an operator
//	failure.go     what is known about failing messages, also while they wait in the broker
//	operator*.go   listing those messages, retrying or dead-lettering them, the running calls, and finding a message
//	drain.go       shutdown under one deadline
//	dead.go        messages of a dead-letter queue, and how they got there
//
// internal/testkit/consumersearch tests the guarantees with generated scenarios.
//
// # Ownership
//
// A delivery is a [task], and a task is in one place at a time: in the lane of its key, in the intake, with a worker, or
// with the publisher while its copy is unconfirmed. Only the goroutine that takes it from there settles it. An acked
// task is used again for another delivery, so only its owner may keep a reference to it.
//
// When a session ends, the broker redelivers its messages. Its tasks are removed from the intake, which keeps their
// counts and due times, and its handlers are cancelled. A settlement can reach only the session that its delivery came
// from.
//
// Amazon SQS, NATS and Redis can also take back a single message. Their sessions are a [Leaser], and the owner of such
// a task drops it. Kafka takes back whole partitions, and does not count deliveries. Its sessions are also a
// [RetryStore].
//
// # Lock order
//
// A goroutine takes locks in this order, and unlocks each of them itself:
//
//  1. scheduler.callbackMu, under which Config.OnEvent may run
//  2. Follower.changeMu, and then Follower.mu
//  3. healthState.mu or staleCheck.mu
//  4. scheduler.resizeMu, under which [Session.Resize] runs
//  5. scheduler.mu, under which the [Clock] and Options.OnActivity are called
//  6. lanes.mu
//
// No other lock is taken under Consumer.mu, PauseSwitch.mu, failureLog.mu, strandedSet.mu, batch.mu, keyCalls.mu or
// the lock of the journals.
//
// # What this package must not do
//
// It does not know a broker's protocol, and it takes every queue name and argument from the manifest. It imports no
// broker client, no management client and nothing of Terraform.
//
// # Rules
//
// In a sequenced topic, the engine works on one message of a key at a time. No message is requeued while its successors
// are prefetched.
//
// A shutdown cancels the subscription, requeues messages, and then waits for running handlers, all under one deadline.
// Its error names any unfinished work.
//
// A cut-off node still answers heartbeats. A transport that receives nothing therefore asks for something that needs a
// majority, and moves to another node if no answer comes.
//
// Copies are made from the message as the broker stores it. Only handlers get the fields that travelled in headers
// restored.
//
// On quorum queues, the retry count in place is the broker's, less the deliveries that the process itself has lost. A
// crash uses up one delivery of every prefetched message, so a consumer prefetches only for quick handlers.
//
// # Outages and crashes
//
// An ack in an outage releases three last attempts, and each of those that succeeds releases three more. The outage
// ends after eight such successes, after eight acks that are a quarter of a second apart, or after 64 acks at any pace.
// If max_retries is 0, one ack releases all postponed messages, and the consumer has to recognize the outage again.
// A last attempt begins its wait again if it moves to another process.
//
// A message that keeps crashing would come first after every restart. After max_retries + 4 crashes, it therefore waits
// in each new process while other messages run, for up to five minutes. With hold queues, and on a sequenced topic of
// RabbitMQ, that starts after 14 crashes. Later messages with its key stay behind it. It does not wait on its last five
// deliveries.
package consumer
