package simulate

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"choir.example/simulate/federation"
)

// nodeStates is what a trainer keeps for each node between rounds, by the node's index: personal
// tensors and a Flower client's state, in the trainer's own encoding. A value is replaced, never
// changed in place. In fidelity system the nodes keep it themselves.
type nodeStates map[int][]byte

// stateOf returns a node's state, or nil if it has none.
func (p *trainerPool) stateOf(node int) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.states[node]
}

// storeState stores the state that a node's training has left.
func (p *trainerPool) storeState(node int, state []byte) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.states[node] = state
}

// snapshot returns the states for a snapshot. It returns nil if there is no trainer, or if the run
// was resumed without them.
func (p *trainerPool) snapshot() nodeStates {
	if p == nil || p.statesLost {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.states)
}

var errStatesLost = errors.New("the trainer keeps state for each node, and the earlier version " +
	"of choir that began this run did not save it")

// restore continues from the states of a snapshot.
func (p *trainerPool) restore(states nodeStates) {
	switch {
	case p == nil:
	case states == nil:
		p.rejectStates(fmt.Errorf("%w; remove the run's directory to start again", errStatesLost))
	default:
		p.states = maps.Clone(states)
	}
}

// rejectStates makes the first training that leaves a state fail. Nothing else tells whether a
// trainer has state, and one without any can go on.
func (p *trainerPool) rejectStates(why error) {
	p.statesLost = true
	for _, program := range p.programs {
		program.RejectState = why
	}
}

// statesMarker is an empty file in testbedDir. It says that the run's nodes can repeat an
// interrupted training from the state that they had before it.
const statesMarker = "trainer-states"

// checkRunDir marks a new directory of fidelity system, and refuses states in an unmarked one.
func (p *trainerPool) checkRunDir(dir *runDir) error {
	if p == nil || dir.testbed == "" {
		return nil
	}
	marker := filepath.Join(dir.testbed, statesMarker)
	if !dir.resumed {
		return os.WriteFile(marker, nil, 0o600)
	}
	_, err := os.Stat(marker)
	if errors.Is(err, fs.ErrNotExist) {
		p.rejectStates(fmt.Errorf("%w: %w", errStatesLost, federation.ErrFederation))
		return nil
	}
	return err
}

// encode returns the size of each state, for a snapshot's header, and the states in order of nodes.
func (s nodeStates) encode() (sizes map[int]int, parts [][]byte) {
	if s == nil {
		return nil, nil
	}
	sizes = map[int]int{}
	for _, node := range slices.Sorted(maps.Keys(s)) {
		sizes[node], parts = len(s[node]), append(parts, s[node])
	}
	return sizes, parts
}

// splitStates takes the states off the end of a snapshot's body.
func splitStates(body []byte, sizes map[int]int) (rest []byte, _ nodeStates, _ error) {
	if sizes == nil {
		return body, nil, nil
	}
	states := nodeStates{}
	for _, node := range slices.Backward(slices.Sorted(maps.Keys(sizes))) {
		if node < 0 || sizes[node] < 0 || sizes[node] > len(body) {
			return nil, nil, ErrTorn
		}
		from := len(body) - sizes[node]
		body, states[node] = body[:from], slices.Clone(body[from:])
	}
	return body, states, nil
}
