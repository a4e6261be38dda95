// Package mobile embeds a complete node in an app. The node opens no listening ports. The API uses
// only types that gomobile can bind, so configurations, rows and predictions are passed as JSON
// strings. cmd/libchoir exposes the same API to C.
//
//	config := `{"name": "till-7", "dir": "/data/choir", "paused": true}`
//	err := mobile.Enrol(config, token) // once
//	n, err := mobile.Open(config)
//	err = n.TrainNow()
//	prediction, err := n.Predict("purchase", `{"pages": 14}`)
//
// A device holds one person's rows, and uses the network only in Enrol, Work and Leave:
//
//	n, err := mobile.Open(`{"device": true, "dir": "/data/choir"}`)
//	err = n.Enrol(token)      // if !n.Enrolled()
//	result, err := n.Work(60) // while charging
//
// All functions and methods are safe for concurrent use. docs/how-to/embed.md lists the
// configuration keys.
package mobile

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/platform/diskspace"
	"choir.example/node"
	"choir.example/node/internal/erasure"
	"choir.example/privacy/seal"
)

var (
	// ErrNotEnrolled is returned by Open if the directory does not contain an enrolled node. A
	// device opens without one, and gets this error from Work.
	ErrNotEnrolled = node.ErrNotEnrolled
	// ErrClosed is returned if a node has been closed or was never opened.
	ErrClosed = errors.New("the node is not open")
)

// networkTimeout limits Enrol and Leave.
const networkTimeout = time.Minute

// enrolling serialises calls to Enrol. Concurrent calls could otherwise generate different keys in
// the same directory.
var enrolling sync.Mutex

// Enrol adds the node to the token's federation. It requires network access, times out after one
// minute, and can be retried.
func Enrol(config, token string) error {
	s, err := parseSettings(config)
	if err != nil {
		return withCode(CodeInvalid, err)
	}
	return s.enrol(token)
}

func (s settings) enrol(token string) error {
	t, err := seal.ParseToken(token)
	if err != nil {
		return withCode(CodeToken, err)
	}
	enrolling.Lock()
	defer enrolling.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), networkTimeout)
	defer cancel()
	return enrolmentError(node.Enrol(ctx, s.config(), s.deps(), t))
}

// Node is a running node. Create one with Open.
type Node struct {
	settings settings
	turns    turns
	lapsed   atomic.Bool // Work has found that the node is no longer a member

	// mu guards the fields below. Calls hold the read lock while they use the instance.
	mu      sync.RWMutex
	current *instance // nil after Close, or if the Node was not created by Open

	modeMu sync.Mutex       // serialises changes of mode, which also need the read lock
	mode   func(*node.Node) // the last of Pause, TrainNow and Resume
}

// Open starts a node in the background. It does not need network access. As soon as it returns, the
// node serves predictions from its stored releases. Only a device can be opened before enrolment.
func Open(config string) (*Node, error) {
	s, err := parseSettings(config)
	if err != nil {
		return nil, withCode(CodeInvalid, err)
	}
	n := &Node{settings: s, mode: (*node.Node).Resume}
	if s.Paused {
		n.mode = (*node.Node).Pause
	}
	if n.current, err = s.open(n.mode, s.Device); err != nil {
		return nil, err
	}
	if s.Memory != "" {
		debug.SetMemoryLimit(s.config().SoftLimit())
	}
	return n, nil
}

// Close interrupts Work, waits for other calls in progress, stops the node and unlocks its
// directory. If no coordinator has sent a receipt for an update yet, the node sends that update
// again after the next Open.
func (n *Node) Close() error {
	return n.exclusively(func() error {
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.closeInstance()
	})
}

// closeInstance closes the directory. The caller must hold the write lock.
func (n *Node) closeInstance() error {
	in := n.current
	if in == nil {
		return ErrClosed
	}
	n.current = nil
	return in.close()
}

// reopen calls change, and opens the directory again if that succeeds. Other calls wait meanwhile.
// If the directory cannot be opened, the node is closed.
func (n *Node) reopen(change func(*instance) error) (err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.current == nil {
		return ErrClosed
	}
	if err := change(n.current); err != nil {
		return err
	}
	closed := n.closeInstance()
	if n.current, err = n.settings.open(n.mode, true); err != nil {
		return errors.Join(closed, err)
	}
	return nil
}

func unchanged(*instance) error { return nil }

// with calls f if the node is running, and prevents Close until f returns.
func (n *Node) with(f func(*instance) error) error {
	if n == nil {
		return ErrClosed
	}
	n.mu.RLock()
	defer n.mu.RUnlock()
	if n.current == nil {
		return ErrClosed
	}
	select {
	case <-n.current.ended:
		if err := n.current.err; err != nil { // nil while the node is leaving
			return fmt.Errorf("the node has stopped; close it and open it again: %w", err)
		}
	default:
	}
	return f(n.current)
}

// Enrol is like the function Enrol, for an open node. A device whose membership has expired keeps
// its name, rows and releases.
func (n *Node) Enrol(token string) error {
	return n.exclusively(func() error {
		if err := n.with(func(*instance) error { return n.settings.enrol(token) }); err != nil {
			return err
		}
		n.lapsed.Store(false)
		return n.reopen(unchanged)
	})
}

// Enrolled reports whether the node is open and enrolled. It does not use the network, so it
// detects an expired membership only after Work has.
func (n *Node) Enrolled() bool {
	return n.with((*instance).checkEnrolled) == nil && !n.lapsed.Load()
}

// Erase destroys all rows and everything that the node has derived from them. It keeps the schemas,
// the releases, the enrolment, and the records of what the node has already revealed. It needs no
// network, and interrupts Work. After a crash, the next Open finishes the erasure.
func (n *Node) Erase() error {
	return n.exclusively(func() error {
		return n.reopen(func(in *instance) error {
			key, err := node.DataKey(n.settings.Dir, n.settings.openKeys)
			if err != nil {
				return err
			}
			return erasure.BeginWipe(n.settings.Dir, key, in.tables)
		})
	})
}

// Leave withdraws the node from its federation, and destroys its identity and models. It keeps the
// rows; see Erase. A device can then enrol again under a new name. Leave interrupts Work. Without a
// network, it fails with CodeOffline and changes nothing. It does nothing before enrolment.
func (n *Node) Leave() error {
	return n.exclusively(func() error {
		ctx, cancel := context.WithTimeout(context.Background(), networkTimeout)
		defer cancel()
		err := n.withOrders(func(in *instance) error {
			if in.node == nil {
				return nil
			}
			return in.node.Leave(ctx, node.Leaving{KeepRows: true})
		})
		if err != nil {
			return err
		}
		return n.reopen(unchanged)
	})
}

// SetSchema creates the table named in a schema, or extends that table's schema. The schema is
// the text of a schema file, in YAML or JSON. Setting the same schema again has no effect.
func (n *Node) SetSchema(schema string) error {
	return n.with(func(in *instance) error {
		s := &schemas.Schema{}
		// JSON has its own decoder, because apps may send nulls and escapes that YAML rejects.
		if !json.Valid([]byte(schema)) {
			if err := yamlfile.Decode("schema", []byte(schema), s); err != nil {
				return withCode(CodeInvalid, err)
			}
		} else if err := decode(schema, s); err != nil {
			return withCode(CodeInvalid, fmt.Errorf("schema: %w", err))
		}
		s.Complete()
		if err := s.Validate(); err != nil {
			return withCode(CodeInvalid, err)
		}
		_, err := in.tables.SetSchema(s.Name, s)
		if diskspace.IsFull(err) {
			return err
		}
		return withCode(CodeInvalid, err)
	})
}

// Pause stops training, including a task in progress, until TrainNow or Resume is called.
// It also interrupts Work. Everything else keeps running. See node.Node.Pause.
func (n *Node) Pause() error {
	if err := n.apply((*node.Node).Pause); err != nil {
		return err
	}
	n.turns.interruptWork()
	return nil
}

// TrainNow marks the device as ready to train. The node notifies the coordinators immediately, and
// accepts tasks regardless of its training hours until Pause or Resume is called.
func (n *Node) TrainNow() error { return n.apply((*node.Node).TrainNow) }

// Resume cancels the effect of Pause or TrainNow, so the node trains during its configured hours
// again.
func (n *Node) Resume() error { return n.apply((*node.Node).Resume) }

func (n *Node) apply(mode func(*node.Node)) error {
	return n.with(func(in *instance) error {
		n.modeMu.Lock()
		defer n.modeMu.Unlock()
		n.mode = mode
		if in.node != nil {
			mode(in.node)
		}
		return nil
	})
}
