package transport

import (
	"bytes"
	"errors"
	"slices"

	"choir.example/internal/rpc"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// taskCache holds parts of recent tasks, such as their job specifications, so that coordinators can
// omit those parts from later tasks. The node fills in the omitted parts and then validates the
// task like any other. Both slices are ordered oldest first.
type taskCache struct {
	parts  []part
	models []jobModel
}

// part is a group of task fields that a coordinator may omit if the node has cached them (see
// rpc.Parts). The digest identifies the part in polls.
type part struct {
	digest []byte
	task   *choirv1.Task
}

// jobModel holds the id of the model in a job's last training task. The node lists this id in its
// polls, so that the coordinator can embed a diff from that model in the next task. The node may
// never have downloaded the model, in which case it cannot use the diff.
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

// complete restores the fields that the coordinator omitted from the reply's task, using the cache.
// It also caches the fields that the coordinator did send, so that later tasks can omit them.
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

// inlineModel holds a model that the coordinator embedded in the poll reply with the last task. If
// `base` is set, `data` is not the whole model but a diff, and `base` is the id of the model to
// apply it to.
type inlineModel struct{ id, base, data []byte }

// completeTask restores the cached fields that the coordinator omitted from the reply's task. If a
// model is embedded in the reply, completeTask keeps it so that Fetch need not download it.
func (c *Client) completeTask(reply *choirv1.PollReply) error {
	c.supportsPipelining = reply.TakesOnward
	if c.plainPolls {
		return nil
	}
	c.inlined.Store(nil)
	if e := reply.Enclosure; len(e.GetData()) > 0 {
		id := reply.Task.Model
		if reply.Task.Key.GetRound() == 1 && HasID(e.Data, reply.Task.Statistics) {
			id = reply.Task.Statistics // from which the node computes the first model
		}
		c.inlined.Store(&inlineModel{id, e.Base, e.Data})
	}
	return c.tasks.complete(reply)
}

// takeInlined returns the data that d requests if the coordinator embedded that data in the poll
// reply with the last task. Otherwise it returns nil.
func (c *Client) takeInlined(d *Download) []byte {
	e := c.inlined.Load()
	if e == nil || !bytes.Equal(e.id, d.ID) || !bytes.Equal(e.base, d.Base) ||
		!c.inlined.CompareAndSwap(e, nil) || d.Base == nil && !HasID(e.data, d.ID) {
		return nil
	}
	return e.data
}

// signer caches the certificate chain from a coordinator's last receipt, so that the coordinator
// can omit the chain from later receipts.
type signer struct {
	digest []byte
	chain  [][]byte
}

// complete adds the cached certificate chain to a receipt from which the coordinator omitted it. It
// returns the chain to cache for the next receipt.
func (s signer) complete(r *choirv1.Receipt) *signer {
	if len(r.Chain) > 0 {
		return &signer{rpc.ChainDigest(r.Chain), r.Chain}
	}
	r.Chain = s.chain
	return &s
}
