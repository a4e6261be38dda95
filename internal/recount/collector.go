package recount

import (
	"sync"

	"choir.example/internal/job/updatecodec"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Collector collects updates and receipts from the nodes of an in-process federation. Unlike the
// Recount function, it can verify masked rounds, because it sees each update before it is masked.
// Use its Holding and Receipt methods as callbacks in a node.Observer; all nodes can share one
// Collector. The zero value is ready to use, and it is safe for concurrent use.
type Collector struct {
	mu   sync.Mutex // guards the fields below
	held []Held
	// jobs holds the versions of each job's spec, keyed by job name. The first is the submitted
	// spec, and each later change to the job adds one.
	jobs  map[string][]*choirv1.JobSpec
	plain map[attemptKey]map[string][]byte // unmasked payloads, by attempt and node
}

// Job registers a job that may have masked rounds. spec must not be modified afterwards.
func (k *Collector) Job(spec *choirv1.JobSpec) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.jobs == nil {
		k.jobs = map[string][]*choirv1.JobSpec{}
	}
	k.jobs[spec.Name] = []*choirv1.JobSpec{spec}
}

// Update records a change to the spec of a job that was registered with Job. Call it for each
// change that takes effect, in order.
func (k *Collector) Update(spec *choirv1.JobSpec) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if specs, known := k.jobs[spec.Name]; known {
		k.jobs[spec.Name] = append(specs, spec)
	}
}

// Holding records the unmasked payload of an update that a node is about to mask.
func (k *Collector) Holding(job string, round uint64, number uint32, payload []byte) {
	// The error can be ignored. If the header is unreadable, Recount later reports the node's
	// update as missing.
	h, _, _ := updatecodec.ReadHeader(payload)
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

// Receipt records a receipt and the payload that it confirms.
func (k *Collector) Receipt(r audit.Receipt, payload []byte) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.held = append(k.held, Held{r, payload})
}
