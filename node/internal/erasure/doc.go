// Package erasure deletes data from a node: expired rows, the rows of one customer, or everything
// when the node leaves. It coordinates the node's components, and package store deletes the rows
// from the tables.
//
//   - An Eraser expires rows while the node runs. It also shows or erases a row owner's data
//     wherever the node keeps rows or data derived from them. AddAffectedModels lists the models
//     that were trained on those rows.
//   - A Queue executes a privacy officer's erasure orders, after a delay during which the node
//     owner can cancel them.
//   - FinishLeaving deletes the files of a node that has left its federation.
//
// No function in this package logs a row owner's id or includes it in an error.
package erasure
