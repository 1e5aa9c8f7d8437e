package rmqtest

import "context"

// isolation replaces the supervisor of the dead-letter workers with one that does not restart the worker of a deleted
// queue. It changes nothing else, and does nothing on a version without that supervisor.
const isolation = `
Sup = rabbit_fifo_dlx_sup,
is_pid(whereis(Sup)) andalso begin
	{ok, _} = merl:compile_and_load(merl:quote([
		"-module(isolated_workers).",
		"-export([init/1, start/1]).",
		"init([]) -> {ok, {Flags, [Worker]}} = rabbit_fifo_dlx_sup:init([]),",
		"	{ok, {Flags, [Worker#{start := {isolated_workers, start, []}}]}}.",
		"start(Queue) -> case rabbit_amqqueue:lookup(Queue) of",
		"	{ok, _} -> rabbit_fifo_dlx_worker:start_link(Queue); _ -> ignore end."
	])),
	ok = supervisor:terminate_child(rabbit_sup, Sup),
	{ok, _} = supervisor:start_child(rabbit_sup,
		#{id => isolated_workers, restart => temporary, type => supervisor,
			start => {supervisor, start_link, [{local, Sup}, isolated_workers, []]}})
end.`

// IsolateDeadLettering keeps one test's cleanup from stopping the other tests of a node. Call it before the first
// declaration.
//
// Each queue with at-least-once dead-lettering has a worker. If that crashes while its queue is deleted, RabbitMQ
// restarts it until the node's one supervisor gives up. No such queue then dead-letters, and new ones fail with
// cluster_not_formed. See https://github.com/rabbitmq/rabbitmq-server/issues/16652.
func (b *Broker) IsolateDeadLettering(ctx context.Context) error {
	if !HasVersion(b, "4.0") { // 3.10 supervises differently
		return nil
	}
	_, err := b.Control(ctx, "eval", isolation)
	return err
}
