// Package consume holds no code. Its tests run "redeliver consume" in a process of its own, on every broker.
// They also watch it with "redeliver status --listen".
package consume
