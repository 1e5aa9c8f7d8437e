package natsadmin

import (
	"errors"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/secret"
)

// The options in this file read their secrets for each login. They ignore errors then, because a source that has
// succeeded once does not fail.

// passwordOption logs in as a user. password may be nil.
func passwordOption(user string, password secret.Source) (nats.Option, error) {
	if password == nil {
		return nats.UserInfo(user, ""), nil
	}
	_, err := password()
	return nats.UserInfoHandler(func() (string, string) { text, _ := password(); return user, text }), err
}

func tokenOption(token secret.Source) (nats.Option, error) {
	_, err := token()
	return nats.TokenHandler(func() string { text, _ := token(); return text }), err
}

// userKey is a user's key, with its JWT if it comes from a .creds file.
type userKey struct {
	pair nkeys.KeyPair
	jwt  string
}

// credentialsOption logs in with the content of a .creds file.
func credentialsOption(source secret.Source) (nats.Option, error) {
	current := secret.Parse(func(texts []string) (key userKey, err error) {
		content := []byte(texts[0] + "\n")
		if key.jwt, err = nkeys.ParseDecoratedJWT(content); err == nil {
			key.pair, err = nkeys.ParseDecoratedUserNKey(content)
		}
		return key, err
	}, source)
	if _, err := current(); err != nil {
		return nil, errors.New("the NATS credentials cannot be read: give the name or the content of a user's .creds file")
	}
	return func(o *nats.Options) error {
		// Sign with the key of the JWT that was just read. A connection calls both under its lock.
		var key userKey
		o.UserJWT = func() (string, error) { key, _ = current(); return key.jwt, nil }
		o.SignatureCB = func(nonce []byte) ([]byte, error) { return key.pair.Sign(nonce) }
		return nil
	}, nil
}

// nkeyOption reads the seed for each dial. The client's own reconnects keep that key.
func nkeyOption(source secret.Source) (nats.Option, error) {
	current := secret.Parse(func(texts []string) (nkeys.KeyPair, error) {
		pair, err := nkeys.ParseDecoratedUserNKey([]byte(strings.TrimSpace(texts[0])))
		if err != nil {
			return nil, errors.New("the NATS nkey_seed is invalid: give a user's seed, which starts with SU")
		}
		return pair, nil
	}, source)
	_, err := current()
	return func(o *nats.Options) (err error) {
		pair, _ := current()
		o.SignatureCB = pair.Sign
		o.Nkey, err = pair.PublicKey()
		return err
	}, err
}
