// Package testcert makes certificates for tests of TLS.
package testcert

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Pair is a self-signed certificate for 127.0.0.1 with its key. It serves as CA, server and client.
type Pair struct {
	// Cert and Key are PEM, and the files hold them until the test ends.
	Cert, Key, CertFile, KeyFile string
	// Client trusts the certificate, and presents it.
	Client *tls.Config
}

// New makes a pair.
func New(t testing.TB) Pair {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	privateKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(err)
	template := &x509.Certificate{
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour), IsCA: true, BasicConstraintsValid: true,
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	template.Subject.CommonName = "test"
	der, err := x509.CreateCertificate(rand.Reader, template, template, &privateKey.PublicKey, privateKey)
	must(err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(privateKey)
	must(err)
	cert, key := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
	dir := t.TempDir()
	p := Pair{
		Cert: string(cert), Key: string(key), CertFile: filepath.Join(dir, "cert.pem"), KeyFile: filepath.Join(dir, "key.pem"),
		Client: &tls.Config{
			MinVersion: tls.VersionTLS12, RootCAs: x509.NewCertPool(),
			Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: privateKey}},
		},
	}
	p.Client.RootCAs.AppendCertsFromPEM(cert)
	must(os.WriteFile(p.CertFile, cert, 0o600))
	must(os.WriteFile(p.KeyFile, key, 0o600))
	return p
}
