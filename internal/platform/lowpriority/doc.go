// Package lowpriority runs long computations at a low scheduling priority, so that they do not
// delay predictions or other programs.
package lowpriority
