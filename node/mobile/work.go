package mobile

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/node"
)

const maxWorkSeconds = 24 * 60 * 60

// Work trains, and fetches releases and orders, for at most the given time. It returns JSON such as
// {"updates": 1, "releases": 0, "done": true}. "done" is false if the time ran out, or if Pause,
// Close, Enrol, Erase, Leave or another Work interrupted the call. While the node is paused or
// outside its hours, it does not train, and "resting" gives the reason.
func (n *Node) Work(seconds int) (string, error) {
	if seconds < 1 || seconds > maxWorkSeconds {
		return "", withCode(CodeInvalid,
			fmt.Errorf("seconds is %d; expected 1 to %d", seconds, maxWorkSeconds))
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(seconds)*time.Second)
	defer cancel()
	err := n.exclusively(func() error {
		n.turns.working.Add(1)
		n.turns.cancelWork.Store(&cancel)
		return nil
	})
	if err != nil {
		return "", err
	}
	defer n.turns.working.Done()
	var worked node.Worked
	err = n.withOrders(func(in *instance) (err error) {
		if err = in.checkEnrolled(); err == nil && ctx.Err() == nil {
			before := worked
			worked, err = in.node.Work(ctx)
			worked.Updates += before.Updates
			worked.Releases += before.Releases
		}
		return err
	})
	if lapsed := errors.Is(err, ErrNotEnrolled); lapsed || worked.Done {
		n.lapsed.Store(lapsed)
	}
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(worked)
	return string(text), err
}

// withOrders is like `with`, for a call that fetches orders. After an order to erase the device, it
// reopens the directory, which destroys the rows, and calls f again to send the confirmation.
func (n *Node) withOrders(f func(*instance) error) error {
	for {
		if err := n.with(f); !errors.Is(err, node.ErrReopen) {
			return err
		}
		if err := n.reopen(unchanged); err != nil {
			return err
		}
	}
}

// turns keeps Work apart from the calls that replace the node's instance.
type turns struct {
	mu         sync.Mutex // held during such a call, and while Work starts
	working    sync.WaitGroup
	cancelWork atomic.Pointer[context.CancelFunc]
}

func (t *turns) interruptWork() {
	if cancel := t.cancelWork.Load(); cancel != nil {
		(*cancel)()
	}
}

// exclusively ends any call to Work, and then calls f. Predictions and rows do not wait for it.
func (n *Node) exclusively(f func() error) error {
	if n == nil {
		return ErrClosed
	}
	n.turns.mu.Lock()
	defer n.turns.mu.Unlock()
	n.turns.interruptWork()
	n.turns.working.Wait()
	return f()
}
