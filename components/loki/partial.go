package loki

// SharesTargets implements component.TargetSharer.
func (a podsArguments) SharesTargets() bool { return a.Clustering.isEnabled() }
