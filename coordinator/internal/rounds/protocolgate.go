package rounds

import (
	"fmt"

	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// CheckProtocol returns an error if a node's protocol version (`speaks`) is too old for a job.
// Every job needs at least the floor. A node of unknown version has 0, and passes the check.
func CheckProtocol(spec *choirv1.JobSpec, speaks uint32) error {
	needs := max(spec.Protocol, protocol.Floor)
	if speaks == 0 || speaks >= needs {
		return nil
	}
	return fmt.Errorf("the node supports protocol version %d, but the job needs protocol version "+
		"%d; upgrade choir on the node", speaks, needs)
}
