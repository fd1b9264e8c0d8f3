"""Sinatra in Puma behind nginx, with one lock and one connection to Redis. It has bugs that a restart cures."""

DEBIAN = "monit nginx redis-server puma ruby-sinatra"
BACKEND = "redis-server.service"
BUGS = ["deadlock", "poison", "leak", "exit"]
JOBS = ["report", "migration", "export", "partner", "query", "backoff", "append", "convert", "poll"]


def set_up(site):
    site.put(f"{site.folder}/config.ru", r"""
        require 'sinatra'
        require 'socket'
        STORE, LOCK, LEAKED, PRICES = TCPSocket.new('127.0.0.1', 6379), Mutex.new, [], { tea: 3 }
        helpers do
          def count(key) = STORE.write("INCR #{key}\r\n") && Integer(STORE.readline[1..])
          def repeat(pause)
            finish = Time.now + Integer(params[:seconds])
            LOCK.synchronize { File.open("#{ENV['STATE_DIRECTORY']}/export", 'w') { |out| (yield out; sleep pause) while Time.now < finish } }
          end
        end
        get('/') { LOCK.synchronize { File.read('/etc/passwd'); "Welcome, visitor #{count('visitors')}. Tea costs #{PRICES.fetch(:tea)}." } }
        get('/admin/deadlock') { LOCK.synchronize { Queue.new.pop } }
        get('/admin/poison') { PRICES.clear; 'done' }
        get('/admin/leak') { loop { LEAKED << File.open('/dev/null') } }
        get('/admin/exit') { exit! 0 }
        get('/admin/report') { repeat(0.05) { (1..200_000).sum { _1 * _1 } } }
        get('/admin/migration') { repeat(2) { count('rows') } }
        get('/admin/export') { repeat(2) { |out| out.syswrite('row') } }
        get('/admin/partner') { LOCK.synchronize { TCPSocket.open('127.0.0.1', params[:port]) { |partner| partner.puts('charge'); partner.gets } } }
        get('/admin/query') { LOCK.synchronize { UNIXSocket.open('/run/partner.sock') { |database| database.puts('alter'); database.gets } } }
        get('/admin/backoff') { LOCK.synchronize { sleep Integer(params[:seconds]) }; 'done' }
        get('/admin/append') { repeat(2) { |out| File.write("#{out.path}.rows", 'row', mode: 'a') } }
        get('/admin/poll') { repeat(2) { TCPSocket.open('127.0.0.1', 6379) { |partner| partner.sendmsg("PING\r\n"); partner.recv(9) } } }
        get('/admin/convert') { LOCK.synchronize { `sleep #{Integer(params[:seconds])}` } }
        run Sinatra::Application""")
    site.enable_backend()
    site.unit(site.name, f"""
        User={site.user}
        WorkingDirectory={site.folder}
        StateDirectory={site.name}
        LimitNOFILE=256
        ExecStart=/usr/bin/puma --environment production --bind tcp://127.0.0.1:{site.port}
        Restart=on-failure
        RestartSec=1""")
    site.enable(site.name)
    site.nginx(f"location / {{\n    proxy_pass http://127.0.0.1:{site.port};\n}}")


def visit(site):
    return site.http().startswith("Welcome")
