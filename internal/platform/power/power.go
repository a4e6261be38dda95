// Package power detects whether the machine is running on battery. Linux and Windows are supported.
package power
