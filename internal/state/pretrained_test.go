package state

import (
	"testing"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

func TestOnlyWeightsFromElsewhereCountAsPretrained(t *testing.T) {
	from := func(model string, version uint64) *choirv1.JobSpec {
		return &choirv1.JobSpec{Model: "m", StartModel: []byte{1},
			Start: &choirv1.ReleaseRef{Model: model, Version: version}}
	}
	s := &State{Jobs: map[string]*Job{}, Releases: map[string][]Release{}}
	for i, spec := range []*choirv1.JobSpec{
		{Model: "m"}, from("m", 1), {Model: "m", StartModel: []byte{1}}, from("m", 3), nil,
	} {
		name := string(rune('a' + i))
		s.Releases["m"] = append(s.Releases["m"], Release{Model: "m", Version: uint64(i + 1), Job: name})
		if spec != nil {
			body, _ := proto.Marshal(spec)
			s.Jobs[name] = &Job{Spec: body}
		}
	}
	for name, c := range map[string]struct {
		spec *choirv1.JobSpec
		want bool
	}{
		"no start":              {&choirv1.JobSpec{Model: "m"}, false},
		"an earlier job's":      {from("m", 1), false},
		"two jobs back":         {from("m", 2), false},
		"pushed":                {from("m", 3), true},
		"pushed and trained on": {from("m", 4), true},
		"of a deleted job":      {from("m", 5), true},
		"another model's":       {from("other", 1), true},
	} {
		if got := s.pretrained(c.spec); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
