package fedtest

import (
	"context"
	"sync"
	"time"

	choirv1 "choir.example/proto/choir/v1"
)

// PollRecorder records a node's polls.
type PollRecorder struct {
	mu       sync.Mutex // guards requests
	requests []*choirv1.PollRequest
	// Later lets a test deliver a task while the node is waiting in a long poll. It may be nil.
	Later chan *choirv1.Task
}

// Service returns a fake coordinator that answers each poll with the next of the given tasks. When
// no tasks are left, a poll blocks until it times out or a task arrives on p.Later.
func (p *PollRecorder) Service(tasks ...*choirv1.Task) *Service {
	return &Service{OnPoll: func(ctx context.Context, r *choirv1.PollRequest) (*choirv1.PollReply,
		error) {
		p.mu.Lock()
		p.requests = append(p.requests, r)
		next := len(p.requests) - 1
		p.mu.Unlock()
		if next < len(tasks) {
			return &choirv1.PollReply{Task: tasks[next]}, nil
		}
		ctx, cancel := context.WithTimeout(ctx, time.Duration(r.WaitMs)*time.Millisecond)
		defer cancel()
		select {
		case task := <-p.Later:
			return &choirv1.PollReply{Task: task}, nil
		case <-ctx.Done():
			return &choirv1.PollReply{}, nil
		}
	}}
}

func (p *PollRecorder) All() []*choirv1.PollRequest {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]*choirv1.PollRequest{}, p.requests...)
}

func (p *PollRecorder) Last() *choirv1.PollRequest { all := p.All(); return all[len(all)-1] }
