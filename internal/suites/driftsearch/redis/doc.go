// Package redis runs the drift search on Redis Streams.
package redis
