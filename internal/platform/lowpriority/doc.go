// Package lowpriority runs long computations so that predictions and other programs go first.
package lowpriority
