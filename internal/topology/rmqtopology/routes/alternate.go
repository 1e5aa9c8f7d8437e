package routes

// Alternate returns the alternate exchange that an argument or a policy gives an exchange. It is "" if there is none,
// or if it is unknown which policy applies.
func (m *Map) Alternate(exchange string) string {
	if e := m.exchanges[exchange]; e.exists() {
		if steps := m.alternates(e); len(steps) == 1 && steps[0].match == always {
			return steps[0].to
		}
	}
	return ""
}
