package coordinator

import (
	"maps"
	"slices"

	"choir.example/internal/protocol/device"
	"choir.example/internal/state"
)

// visibleTo returns the state with only the jobs and releases whose models a caller may read.
// Anyone can install an app, so a device must not get the models of shops.
func visibleTo(s *state.State, caller string) *state.State {
	if !device.IsName(caller) {
		return s
	}
	view := *s
	view.Jobs, view.Releases = maps.Clone(s.Jobs), map[string][]state.Release{}
	maps.DeleteFunc(view.Jobs, func(_ string, j *state.Job) bool { return !j.Declared().Devices })
	forShops := func(r state.Release) bool { return !r.ForDevices }
	for model, releases := range s.Releases {
		if !slices.ContainsFunc(releases, forShops) {
			view.Releases[model] = releases
			continue
		}
		for _, r := range releases {
			if r.ForDevices {
				view.Releases[model] = append(view.Releases[model], r)
			}
		}
	}
	return &view
}
