// Package web is the page of "redeliver ui": a JSON API over package ops, and the embedded files that draw it.
//
//	server.go    the configuration, the routes and the lifetime
//	guard.go     the token, the Host and Origin checks, and the response headers
//	proxy.go     the public URL, and the user that a reverse proxy names
//	log.go       the entries of the action log, and the list of recent actions
//	cache.go     a value that all tabs share, reloaded only while a tab asks for it
//	poll.go      the topics, their statuses and their history
//	recount.go   the counts after the page's own actions, while the broker's counts lag
//	overview.go  the list of topics
//	topic.go     one topic, with its drift and audit findings
//	job.go       background work on a queue: progress, cancel, and one job per queue
//	stall.go     whether a running job stands still
//	retention.go which tab owns a job's result, and how long and within what memory it is kept
//	scan.go      the jobs that only read: groups and messages
//	readers.go   the doubt that another reader of the queue casts on a scan
//	action.go    replay, export and purge, each after its preview
//	selection.go the messages of a preview, without those that other actions have removed
//	export.go    the file of an export, and the purge of its messages
//	advice.go    the command's advice, reworded for the page
//	redact.go    credentials in error messages
//	assets/      plain ES modules and CSS; start with app.js
//
// A GET request never reads a message. Only a job does, and only a POST request starts a job.
//
// The package imports no broker client and never asks which broker it is on.
//
// # Links
//
// If the list does not reach the linked message, another scan fetches it, and it becomes the first row, marked
// "linked". A scan cannot see a message that another reader holds. The page then says that the message may still be
// there, and offers Try again.
//
// If a user opens a link without the token, and the token's link within 10 minutes, that leads to the first link's
// view. A view of over 2,000 characters stays after #.
//
// # Counts and results
//
// The tab of a shared queue counts all its messages, as in "16 shared". After a scan it shows the topic's part, as in
// "11 of 16".
//
// An action starts a poll at once. The counts of RabbitMQ and Amazon SQS lag, so for 10 seconds after an action the
// page shows at most the number of messages that the action has left in its queue.
//
// In a recovery, a row can include several errors with one cause, such as connection refused from two servers. It then
// lists them, and Split by whole error gives each a row.
//
// The page keeps about 256 MiB of results, and above that drops the oldest of the largest tabs. The list of recent
// actions starts with the action log's last 64 MiB, and starts again after a rotation.
package web
