package tlsconfig

import "crypto/tls"

// reloader travels in a configuration as its session cache, so that it survives Clone and needs no field beside each
// *tls.Config. It caches nothing, because a resumed session would keep the certificates of an earlier connection.
type reloader struct{ current func() (material, error) }

func (*reloader) Get(string) (*tls.ClientSessionState, bool) { return nil, false }
func (*reloader) Put(string, *tls.ClientSessionState)        {}

// Reloads reports whether cfg comes from [Load], with certificates in files.
func Reloads(cfg *tls.Config) bool {
	if cfg == nil {
		return false
	}
	_, ok := cfg.ClientSessionCache.(*reloader)
	return ok
}

// Current returns a copy of cfg for a new connection, with the certificates that its files have now. cfg may be nil.
func Current(cfg *tls.Config) *tls.Config {
	out := cfg.Clone()
	if Reloads(cfg) {
		m, _ := cfg.ClientSessionCache.(*reloader).current() // it has succeeded in Load
		m.apply(out)
	}
	return out
}
