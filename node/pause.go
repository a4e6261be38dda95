package node

import "choir.example/node/internal/schedule"

// Pause stops training until TrainNow or Resume. A task under way stops before its next step and is
// declined; an update that is already made is still delivered. Predictions, rows, releases and
// orders go on. Pause does not wait, and may be called before Run.
func (n *Node) Pause() { n.schedule.Set(schedule.Paused) }

// TrainNow makes the node take tasks whatever Config.Hours and OnlyOnPower say, until Pause or
// Resume. It tells the coordinators at once. The policy still holds.
func (n *Node) TrainNow() { n.schedule.Set(schedule.Ready) }

// Resume ends Pause and TrainNow: the node trains when its Config says, as a new node does.
func (n *Node) Resume() { n.schedule.Set(schedule.ByConfig) }
