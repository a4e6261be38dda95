package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/coordinator/state"

	"github.com/hashicorp/raft"
)

// Voter is a founding coordinator.
type Voter struct {
	Name    string   // as in its certificate; also its raft id
	Address string   // host:port under which nodes and peers reach it
	Chain   [][]byte // identity certificate, DER, leaf first, without the root
}

const (
	maxPromotionLag = 64 // a new replica gets a vote when it lacks at most this many entries
	votersTimeout   = 5 * time.Second
)

// ReconcileVoters moves raft's configuration one step closer to the voters in the state. applied
// returns the last log entry that a coordinator has applied. pending is true while another step is
// needed.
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
		if name == r.name { // the next leader removes it
			return true, r.Raft.LeadershipTransfer().Error()
		}
		r.log.Info("coordinator loses its vote", "voter", name)
		// Remove it at once. If the others need its vote for that, they have it only while it still hears
		// from this leader.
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
				return true, fmt.Errorf("send the log to %s: %w", v.Name, err)
			}
		case servers[i].Suffrage != raft.Voter:
			pending = true
			if has, ok := applied(v); !ok || has+maxPromotionLag < s.Index {
				continue
			}
			if err := r.Raft.AddVoter(raft.ServerID(v.Name), raft.ServerAddress(v.Address), 0,
				votersTimeout).Error(); err != nil {
				return true, fmt.Errorf("give %s a vote: %w", v.Name, err)
			}
			r.log.Info("coordinator has a vote", "voter", v.Name)
		case string(servers[i].Address) != v.Address:
			pending = true
			if err := r.Raft.AddVoter(raft.ServerID(v.Name), raft.ServerAddress(v.Address), 0,
				votersTimeout).Error(); err != nil {
				return true, fmt.Errorf("move %s: %w", v.Name, err)
			}
		}
	}
	return pending, nil
}

// Servers returns raft's latest configuration on this replica.
func (r *Replica) Servers() ([]raft.Server, error) {
	f := r.Raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return nil, fmt.Errorf("read raft's configuration: %w", err)
	}
	return f.Configuration().Servers, nil
}

// HasVote reports whether raft's latest configuration here gives a coordinator a vote.
func (r *Replica) HasVote(name string) bool {
	servers, err := r.Servers()
	return err == nil &&
		slices.ContainsFunc(servers,
			func(s raft.Server) bool { return string(s.ID) == name && s.Suffrage == raft.Voter })
}

// ConfiguredCoordinators lists the coordinators in raft's latest configuration here, by name.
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

// HasServer reports whether raft's latest configuration here has a coordinator. It is true if the
// configuration cannot be read.
func (r *Replica) HasServer(name string) bool {
	servers, err := r.Servers()
	return err != nil ||
		slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == name })
}

// HasUnknownServer reports whether raft's configuration has a server that is no coordinator in the
// state. It is true if the configuration cannot be read.
func (r *Replica) HasUnknownServer(s *state.State) bool {
	servers, err := r.Servers()
	return err != nil || slices.ContainsFunc(servers, func(srv raft.Server) bool {
		_, ok := s.Coordinator(string(srv.ID))
		return !ok
	})
}

// checkApproval refuses to admit a coordinator while raft still counts a former one of the same
// name, because an empty replica must not inherit a vote. It accepts all other commands.
func (r *Replica) checkApproval(command []byte) error {
	cmd, err := state.DecodeCommand(command)
	if err != nil || cmd.GetApproveCoordinator() == nil {
		return nil // Apply refuses what cannot be decoded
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
