package nats_test

import "testing"

func TestExporterOutlastsItsBroker(t *testing.T) {
	f := setup(t)
	f.discovering(f.m)
	e := f.Listen("orders.json")
	e.Await("/metrics", `drifted_objects{.*} 0$`)
	f.Must(f.js.DeleteStream(t.Context(), "orders-parked"))
	e.Await("/metrics", `drifted_objects{.*} 2$`, `problems{.*} 1$`)
	f.Must(f.server.Kill(0))
	e.Await("/backlog/orders", "^503")
	late, byName := f.Listen("orders.json"), f.Listen("orders --nats")
	late.Await("/metrics", `poll_failures_total [1-9]`, `status_up 0$`)
	byName.Await("/metrics", `poll_failures_total [1-9]`)
	f.Must(f.server.Restart(t.Context(), 0))
	late.AwaitBacklog("orders", 0, 0)
	byName.AwaitBacklog("orders", 0, 0)
	e.AwaitBacklog("orders", 0, 0)

	f.Run("status orders.json --listen "+e.Address, 2, "pass a free HOST:PORT")
	f.Run("status orders.json --listen 9464", 2, "pass a free HOST:PORT")
	f.Run("status orders.json --listen=", 2, "--listen is empty")
	f.Run("status orders.json --listen 127.0.0.1:0 --watch", 2, "cannot be combined")
	f.SetEnv()
	f.Run("status orders.json --listen 127.0.0.1:0", 2, "no NATS server is set")
}
