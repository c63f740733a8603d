package main

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/deployment"
)

// printFirstStart says what follows `cpnode init`. profile is empty if it could not be saved.
func printFirstStart(p *printer, dir string, hosts []deployment.Host, profile string) {
	p.linef("Keep %s private and back it up: it has the CA's key and the password of the user %s.", dir, deployment.AdminUser)
	printStart(p, dir, hosts)
	if profile != "" {
		p.linef("\nThe cluster forms once all nodes run. Then:")
		p.linef("  %s profile use %s", program, profile)
		p.linef("  %s cluster status", program)
	}
}

// printJoin says what follows `cpnode init add`.
func printJoin(p *printer, dir string, hosts []deployment.Host) {
	printStart(p, dir, hosts)
	nodes := onlyNodes(hosts)
	if len(nodes) > 0 {
		p.linef("\nThen add each node to the cluster:")
	}
	for _, h := range nodes {
		p.linef("  %s cluster join %s", program, h.Peer())
	}
}

func onlyNodes(hosts []deployment.Host) []deployment.Host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h deployment.Host) bool { return h.Broker })
}

func printStart(p *printer, dir string, hosts []deployment.Host) {
	if hosts[0].Local() {
		p.linef("\nStart each in a terminal of its own:")
	} else {
		p.linef("\nInstall the package on each host. Then copy its folder, and start it:")
	}
	for _, h := range hosts {
		folder := deployment.HostDir(dir, h)
		switch {
		case !h.Local():
			p.linef("  scp -r %s/* %s", shellWord(folder), remoteFolder(h))
			p.linef("  ssh root@%s 'chgrp -R cpnode /etc/cpnode && systemctl enable --now %s'", h.Name, serviceOf(h))
		case h.Broker:
			p.linef("  (cd %s && env $(cat broker.env) cpnode broker)", shellWord(folder))
		default:
			p.linef("  %s serve --config %s", program, shellWord(filepath.Join(folder, "cpnode.yaml")))
		}
	}
}

// printCopy says how replaced files reach the hosts. scp keeps the owner and the mode of a file that exists.
func printCopy(p *printer, dir string, hosts []deployment.Host, names ...string) {
	if hosts[0].Local() {
		p.linef("\nHosts that run from these folders use the new files without a restart.")
		return
	}
	p.linef("\nCopy the new files to each host, which uses them without a restart:")
	for _, h := range hosts {
		paths := nameEach(names, func(name string) string { return shellWord(filepath.Join(deployment.HostDir(dir, h), name)) })
		p.linef("  scp %s %s", strings.Join(paths, " "), remoteFolder(h))
	}
}

// printNewNodeList says what follows `cpnode init remove`.
func printNewNodeList(p *printer, dir string, r *deployment.Result) {
	if !r.Hosts[0].Local() {
		p.linef("\nCopy the changed files. Nodes need no restart; restart brokers one at a time:")
		for _, h := range r.Hosts {
			name := "cpnode.yaml"
			if h.Broker {
				name = "broker.env"
			}
			p.linef("  scp %s %s", shellWord(filepath.Join(deployment.HostDir(dir, h), name)), remoteFolder(h))
		}
	}
	p.linef("\nGive Kafka clients the bootstrap servers %s, and update your profile:", strings.Join(r.BootstrapServers, ","))
	p.linef("  %s profile set NAME --endpoints %s", program, strings.Join(r.Endpoints, ","))
}

func remoteFolder(h deployment.Host) string {
	if strings.Contains(h.Name, ":") {
		return "'root@[" + h.Name + "]:/etc/cpnode/'"
	}
	return "root@" + h.Name + ":/etc/cpnode/"
}

func serviceOf(h deployment.Host) string {
	if h.Broker {
		return "cpnode-broker"
	}
	return "cpnode"
}
