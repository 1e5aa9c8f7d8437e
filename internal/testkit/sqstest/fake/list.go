package fake

import (
	"maps"
	"slices"
	"strings"
)

func (s *Service) listQueues(c *call) (any, *Error) {
	var in struct {
		QueueNamePrefix, NextToken string
		MaxResults                 int
	}
	if err := c.read(&in); err != nil {
		return nil, err
	}
	var out struct {
		URLs      []string `json:"QueueUrls,omitempty"`
		NextToken string   `json:",omitempty"`
	}
	for _, name := range slices.Sorted(maps.Keys(s.queues)) {
		if name < in.NextToken || !strings.HasPrefix(name, in.QueueNamePrefix) {
			continue
		}
		if in.MaxResults > 0 && len(out.URLs) == in.MaxResults {
			out.NextToken = name
			break
		}
		out.URLs = append(out.URLs, s.queues[name].url)
	}
	return out, nil
}

// changeTags implements TagQueue and UntagQueue.
func (s *Service) changeTags(c *call) (any, *Error) {
	var in struct {
		Tags    map[string]string
		TagKeys []string
	}
	q, err := s.findQueue(c, &in)
	if err != nil {
		return nil, err
	}
	maps.Copy(q.tags, in.Tags)
	for _, key := range in.TagKeys {
		delete(q.tags, key)
	}
	return nil, nil
}

func (s *Service) listTags(c *call) (any, *Error) {
	q, err := s.findQueue(c, &struct{}{})
	if err != nil || len(q.tags) == 0 {
		return nil, err
	}
	return map[string]map[string]string{"Tags": q.tags}, nil
}
