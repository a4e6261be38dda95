package node

import "choir.example/node/internal/schedule"

// Pause stops training until TrainNow or Resume is called. A task in progress stops before its next
// step and is declined, but an update that has already been computed is still delivered. The node
// keeps handling predictions, rows, releases, and erasure and recall orders. Pause does not block,
// and may be called before Run.
func (n *Node) Pause() { n.schedule.Set(schedule.Paused) }

// TrainNow makes the node accept tasks regardless of Config.Hours and Config.OnlyOnPower, until
// Pause or Resume is called. The coordinators are notified immediately. Config.Policy still
// applies.
func (n *Node) TrainNow() { n.schedule.Set(schedule.Ready) }

// Resume cancels the effect of Pause or TrainNow, so the node trains according to its Config again.
func (n *Node) Resume() { n.schedule.Set(schedule.ByConfig) }
