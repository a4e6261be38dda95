package recount

import (
	"sync"

	"choir.example/internal/job/updatecodec"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Collector collects what the nodes of a federation in one process hold. Unlike Recount it can check
// masked rounds, because it sees each update before it is masked. Holding and Receipt are the
// functions of a node.Observer; all nodes can share them. The zero value is ready, and it is safe
// for concurrent use.
type Collector struct {
	mu    sync.Mutex // guards the fields below
	held  []Held
	jobs  map[string][]*choirv1.JobSpec    // as submitted, and after each update
	plain map[attemptKey]map[string][]byte // by node
}

// Job names a job that may have masked rounds. spec must not change afterwards.
func (k *Collector) Job(spec *choirv1.JobSpec) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.jobs == nil {
		k.jobs = map[string][]*choirv1.JobSpec{}
	}
	k.jobs[spec.Name] = []*choirv1.JobSpec{spec}
}

// Update names the next update of a Job that takes effect.
func (k *Collector) Update(spec *choirv1.JobSpec) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if specs, known := k.jobs[spec.Name]; known {
		k.jobs[spec.Name] = append(specs, spec)
	}
}

// Holding keeps the plain payload of an update that a node is about to mask.
func (k *Collector) Holding(job string, round uint64, number uint32, payload []byte) {
	h, _, _ := updatecodec.ReadHeader(payload) // after an error Recount misses the update
	k.mu.Lock()
	defer k.mu.Unlock()
	a := attemptKey{job, round, number}
	if k.plain == nil {
		k.plain = map[attemptKey]map[string][]byte{}
	}
	if k.plain[a] == nil {
		k.plain[a] = map[string][]byte{}
	}
	k.plain[a][h.Node] = payload
}

// Receipt keeps a receipt, and the payload that it confirms.
func (k *Collector) Receipt(r audit.Receipt, payload []byte) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.held = append(k.held, Held{r, payload})
}
