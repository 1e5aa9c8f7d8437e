package plansummary

// estate has the resources of a plan by their types. Their settings can decide the effect of another resource's edit.
type estate map[string][]*resource

func newEstate(resources []*resource) estate {
	e := estate{}
	for _, r := range resources {
		if !r.isDeposed {
			e[r.typeName] = append(e[r.typeName], r)
		}
	}
	return e
}

// neighbours returns the resources of some kinds, such as "policy", that are on this resource's broker and vhost.
func (r *resource) neighbours(kinds ...string) (found []*resource) {
	for _, kind := range kinds {
		for _, other := range r.estate[typePrefix+r.broker+"_"+kind] {
			isOtherAlias := r.provider != "" && other.provider != "" && r.provider != other.provider
			if !isOtherAlias && r.location() == other.location() {
				found = append(found, other)
			}
		}
	}
	return found
}
