package topology

// Parsed is embedded in the library's Manifest. It has no exported member, so applications cannot reach its content,
// and this module's packages can, with [ManifestOf].
type Parsed struct{ manifest Manifest }

// NewParsed wraps a decoded manifest.
func NewParsed(m Manifest) Parsed { return Parsed{m} }

func (p Parsed) parsedManifest() Manifest { return p.manifest }

// ManifestOf returns the content of the library's Manifest. The caller must not modify it.
func ManifestOf(m interface{ parsedManifest() Manifest }) Manifest { return m.parsedManifest() }
