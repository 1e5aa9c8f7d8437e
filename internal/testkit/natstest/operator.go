package natstest

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base32"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// Key is an nkey.
type Key struct {
	Public, Seed string
	pair         nkeys.KeyPair
}

// NewUserKey returns a new user's key.
func NewUserKey(t testing.TB) Key {
	t.Helper()
	return newKey(t, nkeys.PrefixByteUser)
}

func newKey(t testing.TB, kind nkeys.PrefixByte) Key {
	t.Helper()
	seed := newSeed(kind)
	pair, err := nkeys.FromSeed([]byte(seed))
	testkit.Must(t, err)
	public, err := pair.PublicKey()
	testkit.Must(t, err)
	return Key{Public: public, Seed: seed, pair: pair}
}

// newSeed encodes a random Ed25519 seed. The constructors of nkeys differ between its oldest and newest version.
func newSeed(kind nkeys.PrefixByte) string {
	raw := make([]byte, 2+ed25519.SeedSize)
	raw[0] = byte(nkeys.PrefixByteSeed | kind>>5)
	raw[1] = byte(kind << 3)
	rand.Read(raw[2:])

	var checksum uint16 // CRC-16/XMODEM
	for _, b := range raw {
		checksum ^= uint16(b) << 8
		for range 8 {
			checksum = checksum<<1 ^ (checksum>>15)*0x1021
		}
	}

	raw = binary.LittleEndian.AppendUint16(raw, checksum)
	return base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(raw)
}

// issue returns a JWT. A lifetime of 0 has no end.
func (k Key) issue(t testing.TB, subject Key, lifetime time.Duration, claims string) string {
	t.Helper()
	var expires int64
	if lifetime > 0 {
		expires = time.Now().Add(lifetime).Unix()
	}
	encode := base64.RawURLEncoding.EncodeToString
	text := encode([]byte(`{"typ":"JWT","alg":"ed25519-nkey"}`)) + "." + encode(fmt.Appendf(nil,
		`{"iat":1,"iss":%q,"sub":%q,"exp":%d,"nats":{"version":2,%s}}`, k.Public, subject.Public, expires, claims))
	signature, err := k.pair.Sign([]byte(text))
	testkit.Must(t, err)
	return text + "." + encode(signature)
}

const unlimited = `"subs":-1,"data":-1,"payload":-1`

// Operator has one account with JetStream.
type Operator struct {
	// Config makes a server trust the operator's JWTs.
	Config  string
	account Key
}

// NewOperator returns an operator with new keys.
func NewOperator(t testing.TB) Operator {
	t.Helper()
	operator := newKey(t, nkeys.PrefixByteOperator)
	system, account := newKey(t, nkeys.PrefixByteAccount), newKey(t, nkeys.PrefixByteAccount)
	const format = "authorization { timeout: 60 }\noperator: %q\nsystem_account: %q\n" +
		"resolver: MEMORY\nresolver_preload: {%[2]q: %q, %q: %q}"
	return Operator{account: account, Config: fmt.Sprintf(format,
		operator.issue(t, operator, 0, `"type":"operator"`),
		system.Public, operator.issue(t, system, 0, `"type":"account"`),
		account.Public, operator.issue(t, account, 0, `"type":"account","limits":{`+unlimited+
			`,"conn":-1,"mem_storage":-1,"disk_storage":-1,"streams":-1,"consumer":-1}`))}
}

// Credentials returns the content of a user's .creds file. A lifetime of 0 has no end.
func (o Operator) Credentials(t testing.TB, user Key, lifetime time.Duration) string {
	t.Helper()
	return "-----BEGIN NATS USER JWT-----\n" + o.account.issue(t, user, lifetime, `"type":"user",`+unlimited) +
		"\n------END NATS USER JWT------\n\n-----BEGIN USER NKEY SEED-----\n" + user.Seed +
		"\n------END USER NKEY SEED------\n"
}
