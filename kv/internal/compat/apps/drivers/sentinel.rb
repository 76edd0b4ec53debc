# Runs redis-rb or Sidekiq through Sentinels. See ../sentinel_test.go for the protocol. The worker process loads this file too.
require_relative "sidekiq"

OPTIONS = {
  url: "redis://mymaster", password: ENV["PASSWORD"],
  sentinels: ENV["SENTINELS"].split.map { |port| { host: "127.0.0.1", port: port.to_i, password: ENV["PASSWORD"] } }
}.freeze
Sidekiq.redis = OPTIONS.dup

def repeat_steps
  steps = 0
  until IO.select([$stdin], nil, nil, 0.01)
    begin
      yield steps
    rescue Redis::BaseConnectionError
      next
    end
    steps += 1
    puts "step"
    $stdout.flush
  end
  steps
end

case ARGV[0]
when "sentinel-redis-rb"
  client = Redis.new(OPTIONS.dup)
  writes = repeat_steps { |i| client.set(i, i) }
  raise "a write is lost" unless client.dbsize == writes
when "sentinel-sidekiq"
  worker = spawn("sidekiq", "--require", File.expand_path(__FILE__), in: File::NULL, out: :err)
  wait_until("the worker sends heartbeats") { Sidekiq::ProcessSet.new.size == 1 }
  # A step ends when its job is done, so the pause includes the worker's failover.
  jobs = repeat_steps do |i|
    Job.perform_async(i)
    wait_until("job #{i} is done") { Sidekiq.redis { |redis| redis.sismember("done", i) } }
  end
  raise "a write is lost" unless Sidekiq.redis { |redis| redis.scard("done") } == jobs

  Process.kill("TERM", worker)
  exit Process.wait2(worker).last.success?
end
