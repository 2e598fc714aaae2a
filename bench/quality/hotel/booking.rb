%w[logger mysql2 net/http webrick].each { |name| require name }
$stdout.sync = true
log = Logger.new($stdout)
server = WEBrick::HTTPServer.new(BindAddress: "127.0.0.1", Port: 24511, AccessLog: [])
server.mount_proc("/") do |request, response|
  id, began = request["X-Request-Id"], Time.now
  log.info("[#{id}] Started GET #{request.path}")
  Net::HTTP.start("127.0.0.1", Integer(ENV.fetch("PRICING", 24513)), nil, read_timeout: 2, max_retries: 0) do |http|
    http.get("/", "X-Request-Id" => id).value
  end
  db = Mysql2::Client.new(host: "127.0.0.1", port: 24515, database: "hotel", connect_timeout: 2, read_timeout: 2)
  db.query("insert into stays values (#{rand(900)})")
  log.info("[#{id}] Completed 200 OK in #{((Time.now - began) * 1000).round}ms")
rescue StandardError => error
  log.error("[#{id}] #{error.class} (#{error.message})")
  response.status = 500
ensure
  db&.close
end
server.start
