package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/internal/state"

	"github.com/hashicorp/raft"
)

// Voter describes one of the initial coordinators of a federation.
type Voter struct {
	Name    string   // name in the coordinator's certificate; also the Raft server id
	Address string   // host:port at which nodes and other coordinators connect
	Chain   [][]byte // DER certificate chain, leaf first, without the root
}

const (
	// A new coordinator joins Raft without a vote. It becomes a voter once it has applied its own
	// approval, and is at most maxPromotionLag log entries behind the leader.
	maxPromotionLag = 64
	votersTimeout   = 5 * time.Second
)

// ReconcileVoters adds, promotes and removes Raft members so that they match the list of
// coordinators in the replicated state. This can take several steps, so it reports whether it must
// be called again. The callback `applied` returns the index of the last log entry that a given
// coordinator has applied.
func (r *Replica) ReconcileVoters(
	applied func(state.Coordinator) (uint64, bool),
) (pending bool, err error) {
	s := r.State()
	if s.Cluster == "" {
		return false, nil
	}
	servers, err := r.Servers()
	if err != nil {
		return true, err
	}
	for _, srv := range servers {
		name := string(srv.ID)
		if _, ok := s.Coordinator(name); ok {
			continue
		}
		// The leader itself has been removed from the federation. Transfer leadership, so that the
		// next leader removes this replica from Raft.
		if name == r.name {
			return true, r.Raft.LeadershipTransfer().Error()
		}
		r.log.Info("removing a coordinator from the Raft voters", "voter", name)
		// Remove the coordinator from Raft immediately, while it still receives messages from this
		// leader. Raft may need that coordinator's acknowledgement to commit the removal.
		if err := r.Raft.RemoveServer(srv.ID, 0, votersTimeout).Error(); err != nil {
			return true, fmt.Errorf("remove voter %s: %w", name, err)
		}
	}
	for _, v := range s.Coordinators {
		i := slices.IndexFunc(servers, func(srv raft.Server) bool { return string(srv.ID) == v.Name })
		switch {
		case i < 0:
			pending = true
			if err := r.Raft.AddNonvoter(raft.ServerID(v.Name), raft.ServerAddress(v.Address), 0,
				votersTimeout).Error(); err != nil {
				return true, fmt.Errorf("add %s as a non-voter: %w", v.Name, err)
			}
		case servers[i].Suffrage != raft.Voter:
			pending = true
			has, ok := applied(v)
			if !ok || has < s.RosterVersion() || has+maxPromotionLag < s.Index {
				continue
			}
			if err := r.Raft.AddVoter(raft.ServerID(v.Name), raft.ServerAddress(v.Address), 0,
				votersTimeout).Error(); err != nil {
				return true, fmt.Errorf("promote %s to voter: %w", v.Name, err)
			}
			r.log.Info("coordinator promoted to Raft voter", "voter", v.Name)
		case string(servers[i].Address) != v.Address:
			pending = true
			if err := r.Raft.AddVoter(raft.ServerID(v.Name), raft.ServerAddress(v.Address), 0,
				votersTimeout).Error(); err != nil {
				return true, fmt.Errorf("change the address of %s: %w", v.Name, err)
			}
		}
	}
	return pending, nil
}

// Servers returns the servers in this replica's latest Raft configuration.
func (r *Replica) Servers() ([]raft.Server, error) {
	f := r.Raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return nil, fmt.Errorf("read raft configuration: %w", err)
	}
	return f.Configuration().Servers, nil
}

// HasVote reports whether the named coordinator is a voter in this replica's latest Raft
// configuration.
func (r *Replica) HasVote(name string) bool {
	servers, err := r.Servers()
	return err == nil &&
		slices.ContainsFunc(servers,
			func(s raft.Server) bool { return string(s.ID) == name && s.Suffrage == raft.Voter })
}

// ConfiguredCoordinators returns the coordinators in this replica's latest Raft configuration,
// sorted by name.
func (r *Replica) ConfiguredCoordinators() (out []state.Coordinator) {
	servers, _ := r.Servers()
	for _, s := range servers {
		out = append(out, state.Coordinator{Name: string(s.ID), Address: string(s.Address)})
	}
	slices.SortStableFunc(out,
		func(a, b state.Coordinator) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// Unapplied returns how many log entries this replica has not applied yet.
func (r *Replica) Unapplied() uint64 {
	last, err := r.lastCommand(r.Raft.LastIndex())
	if err != nil {
		return 0
	}
	return last - min(r.State().Index, last)
}

// HasServer reports whether this replica's latest Raft configuration contains the named
// coordinator. It also returns true if the configuration cannot be read.
func (r *Replica) HasServer(name string) bool {
	servers, err := r.Servers()
	return err != nil ||
		slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == name })
}

// HasUnknownServer reports whether the Raft configuration contains a server that is not a
// coordinator in s. It also returns true if the configuration cannot be read.
func (r *Replica) HasUnknownServer(s *state.State) bool {
	servers, err := r.Servers()
	return err != nil || slices.ContainsFunc(servers, func(srv raft.Server) bool {
		_, ok := s.Coordinator(string(srv.ID))
		return !ok
	})
}

// checkApproval rejects a command that approves a new coordinator under the name of a removed
// coordinator that is still in the Raft configuration. The new coordinator has an empty log, so it
// must not inherit the removed one's vote. All other commands are accepted.
func (r *Replica) checkApproval(command []byte) error {
	cmd, err := state.DecodeCommand(command)
	if err != nil || cmd.GetApproveCoordinator() == nil {
		// The command does not approve a coordinator, or it cannot be decoded. In the second case,
		// state.Apply rejects it later.
		return nil
	}
	name := cmd.GetApproveCoordinator().Name
	if _, ok := r.State().Coordinator(name); ok {
		return nil
	}
	servers, err := r.Servers()
	if err != nil {
		return err
	}
	if slices.ContainsFunc(servers, func(srv raft.Server) bool { return string(srv.ID) == name }) {
		return fmt.Errorf("the former coordinator %s is still being removed; try again in a moment",
			name)
	}
	return nil
}
