package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

// machineCPU holds the cumulative time of all processors, in seconds.
type machineCPU struct {
	busy   float64 // user, system and interrupts, of all processes
	stolen float64 // by the host of a virtual machine
}

// readMachineCPU reads /proc/stat.
func readMachineCPU() (machineCPU, error) {
	text, err := os.ReadFile("/proc/stat")
	if err != nil {
		return machineCPU{}, fmt.Errorf("read the load of the machine: %w", err)
	}
	return parseMachineCPU(string(text))
}

// parseMachineCPU reads the first line of /proc/stat, in hundredths of a second:
//
//	cpu user nice system idle iowait irq softirq steal guest guest_nice
func parseMachineCPU(text string) (m machineCPU, err error) {
	line, _, _ := strings.Cut(text, "\n")
	fields := strings.Fields(line)
	if len(fields) < 9 || fields[0] != "cpu" {
		return m, fmt.Errorf("read the load of the machine: unexpected first line %q in /proc/stat", line)
	}
	var seconds [8]float64
	for i := range seconds {
		n, err := strconv.ParseUint(fields[1+i], 10, 64)
		if err != nil {
			return m, fmt.Errorf("read the load of the machine: %w", err)
		}
		seconds[i] = float64(n) / 100
	}
	user := seconds[0]
	nice := seconds[1]
	system := seconds[2]
	irq := seconds[5]
	softirq := seconds[6]
	steal := seconds[7]
	return machineCPU{busy: user + nice + system + irq + softirq, stolen: steal}, nil
}
