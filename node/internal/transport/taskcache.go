package transport

import (
	"bytes"
	"errors"
	"slices"

	"choir.example/internal/rpc"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// taskCache caches parts of recent tasks, so that coordinators can omit them from later tasks. A
// task that is completed from the cache is validated like any other. Both lists are ordered oldest
// first.
type taskCache struct {
	parts  []part
	models []jobModel
}

// part is one part of a task, as returned by rpc.Parts, with its digest.
type part struct {
	digest []byte
	task   *choirv1.Task
}

// jobModel identifies the model of a job's last training task. Polls report this model, so that the
// coordinator can inline a diff from it in the next task. If the node never actually fetched the
// model, that diff is wasted.
type jobModel struct {
	job string
	id  []byte
}

// addToPoll adds the digests of the cached parts and models to a poll.
func (k *taskCache) addToPoll(req *choirv1.PollRequest) {
	for _, p := range k.parts {
		req.Parts = append(req.Parts, p.digest)
	}
	for _, m := range k.models {
		req.Models = append(req.Models, m.id)
	}
}

// complete fills in the parts that a response's task omits, and caches the parts that it includes.
func (k *taskCache) complete(reply *choirv1.PollReply) error {
	t := reply.Task
	received := rpc.Parts(t)
	for _, digest := range reply.Omitted {
		i := slices.IndexFunc(k.parts, func(p part) bool { return bytes.Equal(p.digest, digest) })
		if i < 0 || len(reply.Omitted) > len(received) {
			return errors.New("the coordinator omitted part of the task on the assumption that the node " +
				"had cached it, but that part is not in the cache")
		}
		proto.Merge(t, k.parts[i].task)
		k.add(k.parts[i])
	}
	for _, p := range received {
		if p.Job != nil || p.Keys != nil {
			k.add(part{rpc.Digest(p), proto.CloneOf(p)})
		}
	}
	if len(t.Model) == 32 {
		job := t.Key.GetJob()
		others := slices.DeleteFunc(k.models, func(m jobModel) bool { return m.job == job })
		k.models = append(others[max(0, len(others)-rpc.MaxKnown+1):], jobModel{job, t.Model})
	}
	return nil
}

func (k *taskCache) add(p part) {
	others := slices.DeleteFunc(k.parts, func(o part) bool { return bytes.Equal(o.digest, p.digest) })
	k.parts = append(others[max(0, len(others)-rpc.MaxKnown+1):], p)
}

// inlineModel holds the model that was included in the last task's response. If base is set, data
// is a diff from the model with that id.
type inlineModel struct{ id, base, data []byte }

// completeTask fills in the omitted parts of a response's task, and saves any inlined model for
// Fetch.
func (c *Client) completeTask(reply *choirv1.PollReply) error {
	c.supportsPipelining = reply.TakesOnward
	if c.plainPolls {
		return nil
	}
	c.inlined.Store(nil)
	if e := reply.Enclosure; len(e.GetData()) > 0 {
		c.inlined.Store(&inlineModel{reply.Task.Model, e.Base, e.Data})
	}
	return c.tasks.complete(reply)
}

// takeInlined returns the data for a download if it was inlined in the last task, and nil
// otherwise.
func (c *Client) takeInlined(d *Download) []byte {
	e := c.inlined.Load()
	if e == nil || !bytes.Equal(e.id, d.ID) || !bytes.Equal(e.base, d.Base) ||
		!c.inlined.CompareAndSwap(e, nil) || d.Base == nil && !HasID(e.data, d.ID) {
		return nil
	}
	return e.data
}

// signer caches the certificate chain of a coordinator's last receipt.
type signer struct {
	digest []byte
	chain  [][]byte
}

// complete fills in a receipt's certificate chain if it was omitted, and returns the receipt's
// signer.
func (s signer) complete(r *choirv1.Receipt) *signer {
	if len(r.Chain) > 0 {
		return &signer{rpc.ChainDigest(r.Chain), r.Chain}
	}
	r.Chain = s.chain
	return &s
}
