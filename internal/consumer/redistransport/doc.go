// Package redistransport is the transport of the consumer engine and of the publisher for Redis Streams. It creates no
// streams or groups. A lease is the time for which other consumers do not claim a pending entry.
//
//	link.go       the client that topics share, and the checks of keys and permissions
//	errors.go     why binding or a session failed
//	broker.go     one queue: binding, and its health
//	session.go    a consumer of the group, and its prefetch window
//	lease.go      the entries that the engine has
//	turn.go       the session's loop: each turn is a round trip that settles a batch and reads the next
//	outage.go     how a session outlasts failed requests
//	fetch.go      new entries, due retries and expired leases
//	watcher.go    one XREAD for the idle streams of a client
//	rest.go       the cheaper polling of a session without entries
//	settle.go     acks, retries and renewals, also those of an ended session
//	publisher.go  moving failed messages to the dead-letter and parked queues
//	sender.go     new messages
//	scripts.go    the scripts in lua/; common.lua explains how retries wait
//
// No read that delivers entries ever blocks. An idle session waits with XREAD, which changes nothing in the group, so a
// shutdown can abandon it.
//
// # Settling
//
// Every settlement is a script that first checks that the consumer still owns the entry, because XACK and XCLAIM do
// not. A waiting entry is due when its idle time reaches 30 days.
//
// From Redis 8.6 on, exact due times would cost the server seconds of CPU. A retry can therefore be late by a 64th of
// its delay if the group has over 1,000 pending entries.
//
// Redis 8.8 and Valkey 9 forget a loss of unread entries at the group's next read. The consumer checks its first read,
// and then one read a second.
package redistransport
