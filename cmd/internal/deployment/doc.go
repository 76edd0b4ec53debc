// Package deployment tests the Helm chart on a real control plane ('make helm'), and the deb package under real systemd ('make systemd').
// Both need root and further programs, so CI runs only the tests that render the chart.
//
// The chart is installed with all options, under RBAC and the restricted pod security standard. The tests upgrade it under load and
// from a released chart, roll a broken upgrade back, turn TLS off and on, scale it, reinstall it, and lose all volumes. They evict a
// pod during an update, fill a pod's volume, install a parent chart, and apply 'helm template' repeatedly. A stand-in for the
// kubelet runs each container's command in its own network namespace and root directory.
//
// The package runs one node with a backup and an archive, in an emulated Debian 12. The test covers adding the secret, an upgrade
// with needrestart, a reboot, load under MemoryMax, and a purge.
package deployment
