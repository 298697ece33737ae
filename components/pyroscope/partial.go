package pyroscope

// SharesTargets implements component.TargetSharer.
func (a scrapeArguments) SharesTargets() bool { return a.Clustering != nil && a.Clustering.Enabled }
