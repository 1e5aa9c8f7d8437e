package routes

import "slices"

// Cycle returns the queues through which a queue's dead letters can return to it, starting with the queue itself. It
// returns nil if there is no cycle.
func (m *Map) Cycle(settings SettingsOf, queue string) []string {
	seen := map[string]bool{}
	var search func(path []string) []string
	search = func(path []string) []string {
		last := path[len(path)-1]
		route, hasRoute := RouteOf(settings(last))
		// Stop if there is no route, or if the default exchange routes by the original key. The target queue then
		// differs for each message.
		if !hasRoute || route.Exchange == "" && route.KeepsKey {
			return nil
		}
		reached := m.DeadLetters(last, route)
		for _, next := range slices.Concat(reached.Certain, reached.Possible) {
			if next == queue {
				return path
			}
			if !seen[next] {
				seen[next] = true
				if cycle := search(append(slices.Clone(path), next)); cycle != nil {
					return cycle
				}
			}
		}
		return nil
	}
	return search([]string{queue})
}
