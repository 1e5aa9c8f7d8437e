// Package redis has the tests that run the search of package applysearch on Redis Streams.
package redis
