// A service: its nodes and its shards.

function drawHosts(service, colourOf) {
  const controller = service.record && service.record.controller;
  fill(
      'nodes', headRow(['node'], ['zone'], ['state'], ['primaries', 1], ['copies', 1], ['vote']),
      service.nodes.map(node => make(
          'tr', {class: node.health === 'failed' ? 'gone' : '', 'data-node': node.id},
          make('td', {title: node.id}, swatch(colourOf(node)),
               make('span', {class: 'name'}, node.address),
               node.id === service.self ? make('span', {class: 'pill info me'}, 'this node') : null),
          make('td', {class: 'clip', title: node.zone || ''}, node.zone || '–'),
          make('td', {class: 'state'}, node.slow_ms && node.health === 'online' ?
                   make('span', {class: 'pill warn'}, 'slow') :
                   make('span', {class: `pill ${TONES[node.health]}`}, node.health)),
          figure(count(node.primaries)), figure(count(node.copies)),
          make('td', {class: 'soft'}, node.id === controller ? 'controller' : node.voter ? 'voter' : ''))));
}
function drawShards(service, hosts, colourOf) {
  const copyOf = copy => {
    const host = hosts.get(copy.node) || {address: copy.node.slice(0, 8)};
    const word = host.health === 'online' ? copy.state : 'away';
    if (word === 'in-sync') return make('span', {class: 'pill soft'}, host.address);
    return make('span', {class: `pill ${word === 'filling' ? 'info' : 'warn'}`}, `${host.address} ${word}`);
  };
  if (byId('more').hidden) {
    byId('more').hidden = false;
    fill('more', make('h2', {}, 'Shards'), make('div', {class: 'scroll'}, make('table', {id: 'shards'})));
  }
  fill(
      'shards',
      headRow(['shard'], ['slots'], ['data', 1], ['in sync', 1], ['lag', 1], ['primary'], ['replicas']),
      service.shards.map(shard => {
        const lags = shard.copies.map(copy => copy.lag).filter(lag => lag !== null);
        const primary = hosts.get(shard.primary);
        const tone = shard.in_sync < service.min_copies ? 'bad' :
            shard.in_sync < service.copies              ? 'warn' :
                                                          'ok';
        return make(
            'tr', {'data-shard': shard.id},
            make('td', {class: 'mono', title: shard.id}, shard.id.slice(0, 8)),
            make('td', {class: 'num clip'}, shard.slots.map(range => range.join('-')).join(', ')),
            figure(shard.bytes === null ? '' : bytes(shard.bytes)),
            figure(make('span', {class: `pill ${tone}`}, shard.in_sync)),
            figure(lags.length ? count(Math.max(...lags)) : ''),
            make('td', {}, primary ? [swatch(colourOf(primary)), primary.address] : ''),
            make('td', {}, shard.copies.filter(copy => copy.node !== shard.primary).map(copyOf)));
      }));
}
function drawServiceFacts(status, self) {
  const {server, service, cluster} = status;
  const now = {run: server.run_id, at: server.time_ms, count: self.reads + self.writes};
  const before = state.requests && state.requests.run === now.run ?
      state.requests :
      {at: now.at - server.uptime_ms, count: 0};
  state.requests = now;
  const rate = 1000 * (now.count - before.count) / Math.max(1, now.at - before.at);
  fill(
      'facts', fact(span(server.uptime_ms), 'up'), fact(count(Math.round(rate)), 'requests/s'),
      fact(count(self.waiting), 'waiting'), fact(count(self.writes), 'writes'),
      fact(count(self.reads), 'reads'), fact(self.ready ? 'yes' : 'no', 'ready'),
      fact(`${cluster.quorum} of ${cluster.voters}`, 'votes decide'),
      fact(`${service.min_copies} of ${service.copies}`, 'copies needed'),
      fact(service.record ? count(service.record.version) : 'none', 'record version'));
}
function drawService(status) {
  const {service} = status;
  const hosts = new Map(service.nodes.map(node => [node.id, node])), self = hosts.get(service.self);
  const colours = new Map(service.nodes.map((node, i) => [node.id, colourNumber(i)]));
  const colourOf = node => colours.get(node.id);
  drawHeader(service, self.address, service.state);
  byId('subtitle').textContent = `${service.cluster_name ? service.cluster_name + ': ' : ''}${
      service.nodes.length} nodes, ${service.shards.length} shards`;
  const owners = status.nodes.map(node => {
    const slots = service.shards.filter(shard => shard.primary === node.id).flatMap(shard => shard.slots);
    return {...node, slots, slot_count: sizeOf(slots)};
  }).filter(node => node.slot_count > 0).sort((a, b) => nameOf(a).localeCompare(nameOf(b)));
  const serves = shard => service.spare_voters >= 0 && shard.in_sync >= service.min_copies &&
      (hosts.get(shard.primary) || {}).health === 'online';
  drawRing(status, owners, colourOf, sizeOf(service.shards.filter(serves).flatMap(shard => shard.slots)));
  drawServiceFacts(status, self);
  drawHosts(service, colourOf);
  drawShards(service, hosts, colourOf);
  drawTraffic(status);
  drawTimes(status);
  fill(
      'now',
      service.findings.map(findingOf),
      service.moves.map(move => make(
          'div', {class: 'info'}, move.text, move.percent === null ? '' : `, ${move.percent} % done`)));
}
