package consolepages

import (
	"maps"
	"net/http"
	"slices"

	"choir.example/internal/state"
)

// clusterBody is the data for the cluster page: the coordinators' status and the numbers of nodes,
// jobs, releases and audit records.
type clusterBody struct {
	Leader        string
	Term          uint64
	Index         uint64
	Majority      int
	Alive         int
	Replicas      []replicaRow
	Nodes         int
	Revoked       int // number of revoked nodes that have not moved
	Devices       int
	Running, Jobs int
	Resting       int
	Releases      int
	Records       uint64
	Root          string
	Waiting       []joinRow
	Policy        string
}

type replicaRow struct {
	Name, Address, State string
	Leads, Here          bool
	Load                 float64
	Applied              uint64
	Epoch                uint64
}

// joinRow describes a coordinator that has requested to join and is waiting for its certificates.
type joinRow struct{ Name, Address string }

func (c *console) cluster(r *http.Request, s *state.State) (view, error) {
	seen, err := c.source.Cluster(r.Context())
	if err != nil {
		return view{}, err
	}
	return view{"cluster", "cluster", "Cluster", clusterOf(s, c.self, seen)}, nil
}

// clusterOf combines the replicated state with this coordinator's view of its peers.
func clusterOf(s *state.State, self string, seen Cluster) clusterBody {
	b := clusterBody{
		Leader: seen.Leader, Term: seen.Term, Index: s.Index, Majority: s.Majority(),
		Jobs:    len(s.ListedJobs()),
		Devices: s.DeviceCount(),
		Records: s.Log.Size(),
		Root:    fingerprint(s.Root),
		Policy:  policyOf(s.Policy),
	}
	for _, v := range s.Coordinators {
		r := seen.Replicas[v.Name]
		row := replicaRow{
			Name: v.Name, Address: v.Address, State: r.State, Leads: v.Name == seen.Leader,
			Here: v.Name == self,
			Load: r.Load, Applied: r.Applied, Epoch: v.Epoch.Epoch,
		}
		if row.Here {
			row.Applied = s.Index
		}
		if row.State == "alive" {
			b.Alive++
		}
		b.Replicas = append(b.Replicas, row)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Joins)) {
		b.Waiting = append(b.Waiting, joinRow{name, s.Joins[name].Address})
	}
	moved := successors(s)
	for name, n := range s.Nodes {
		if !n.Revoked {
			b.Nodes++
		} else if moved[name] == "" {
			b.Revoked++
		}
	}
	for _, j := range s.Jobs {
		switch j.Shown() {
		case state.JobRunning:
			b.Running++
		case state.JobResting:
			b.Resting++
		}
	}
	for _, rs := range s.Releases {
		b.Releases += len(rs)
	}
	return b
}
