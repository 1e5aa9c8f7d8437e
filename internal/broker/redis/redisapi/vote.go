package redisapi

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"
)

// voteGrace is how long a vote waits for further answers after the first.
const voteGrace = time.Second

// askAll asks servers concurrently, and returns their answers by address. Without an answer it returns an error, which
// is a server's reply if there is one. One server is not enough to find a master: a server that is cut from its peers
// goes on naming the old one.
func askAll[T any](
	ctx context.Context, servers map[string]*redis.Client, ask func(context.Context, *redis.Client) (T, error),
) (answers map[string]T, err error) {
	type result struct {
		address string
		answer  T
		err     error
	}
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	results := make(chan result, len(servers))
	for address, client := range servers {
		go func() {
			answer, err := ask(ctx, client)
			results <- result{address, answer, err}
		}()
	}
	answers, err = map[string]T{}, redis.ErrClosed
	var grace <-chan time.Time
	for range servers {
		select {
		case <-grace:
			return answers, nil
		case r := <-results:
			if r.err == nil {
				answers[r.address] = r.answer
			} else if !isReply(err) {
				err = r.err
			}
		}
		if grace == nil && len(answers) > 0 {
			grace = time.After(voteGrace)
		}
	}
	if len(answers) == 0 {
		return nil, err
	}
	return answers, nil
}
