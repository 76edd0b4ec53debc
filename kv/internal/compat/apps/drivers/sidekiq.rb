# Runs Sidekiq's main path. See ../apps_test.go for the protocol. The worker process loads this file too.
ENV["REDIS_URL"] = "redis://127.0.0.1:#{ARGV[1]}" if $PROGRAM_NAME == __FILE__
require "sidekiq"
require "sidekiq/api"

Redis.silence_deprecations = true
Sidekiq.logger.level = Logger::WARN
Sidekiq.options[:poll_interval_average] = 0.5 # only to shorten the test

class Job
  include Sidekiq::Worker

  def perform(number) = Sidekiq.redis { |redis| redis.sadd("done", number) }
end

def wait_until(what)
  deadline = Time.now + 90
  until yield
    raise "timed out waiting until #{what}" if Time.now > deadline

    sleep 0.05
  end
end

if $PROGRAM_NAME == __FILE__
  worker = spawn("sidekiq", "--require", File.expand_path(__FILE__), in: File::NULL, out: :err)
  wait_until("the worker sends heartbeats") { Sidekiq::ProcessSet.new.size == 1 }
  jobs = 0
  until IO.select([$stdin], nil, nil, 0.01)
    jobs.even? ? Job.perform_async(jobs) : Job.perform_in(1, jobs)
    jobs += 1
    puts "step"
    $stdout.flush
  end
  wait_until("all jobs are done") { Sidekiq.redis { |redis| redis.scard("done") } == jobs }
  wait_until("the statistics count every job") { Sidekiq::Stats.new.processed == jobs }
  Process.kill("TERM", worker)
  exit Process.wait2(worker).last.success?
end
